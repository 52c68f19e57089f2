# shellcheck shell=bash
# Finds the system's libraries that the archive and the wheel carry, their licenses, and what
# they need of a system.

libraries_of() { # FILE...
  local list file own=$PWD/debian-runtime
  # The loader may prefer the libraries of a newer GCC, which belong to no package.
  mkdir -p "$own"
  for file in $(dpkg-query -L {libstdc++6,libgcc-s1}:"$(dpkg --print-architecture)" |
    grep -E '/(libstdc\+\+\.so\.6\.[0-9.]+|libgcc_s\.so\.1)$'); do
    ln -sf "$file" "$own/$(basename "${file/.so.6.*/.so.6}")"
  done
  list=$(env -u LD_PRELOAD LD_LIBRARY_PATH="$own" ldd "$@") || return
  if grep 'not found' <<<"$list" >&2; then return 1; fi
  awk '$2 == "=>" { print $3 }' <<<"$list" | sort -u
}

# Copies libwhale.so.0 with private copies of its libraries, for a program that runs on its
# system's glibc. Prints the originals of those.
bundle_c_library() ( # INSTALLED_TREE DIRECTORY
  set -e # which $(...) has turned off
  # What PEP 600 lets a wheel expect of the system.
  of_system='/lib(c|m|z|stdc\+\+|gcc_s|resolv)\.so'
  library=$(find "$1" -name libwhale.so.0)
  module=${library%/*}/whale/client.so
  list=$(libraries_of "$module" | grep -Ev "$of_system")
  mapfile -t libraries <<<"$list"
  private=$2/whale
  mkdir -p "$private"
  cp -L "$library" "$private/.."
  cp "$module" "$private"

  # A process has one library per name, and Python's ssl or grpc must not get ours. Only
  # libibverbs keeps its name, so that the system's copy can replace it.
  renames=()
  for file in "${libraries[@]}"; do
    name=${file##*/}
    if [[ $name == libibverbs.* ]]; then
      cp -L "$file" "$private"
    else
      patchelf --set-soname "$name.whale" --output "$private/$name.whale" "$file"
      renames+=(--replace-needed "$name" "$name.whale")
    fi
  done
  for file in "$private"/*; do
    patchelf "${renames[@]}" "$file"
    # A RUNPATH would hide the interpreter's RPATH. A Python of conda would then get the system's
    # libstdc++, which is too old for its own modules.
    # shellcheck disable=SC2016  # the loader expands it
    patchelf --force-rpath --set-rpath '$ORIGIN' "$file"
  done
  "$(dirname "${BASH_SOURCE[0]}")/weaken.py" "$private"/*
  echo "$list"
)

package_of() { # FILE
  local path
  path=$(realpath "$1")
  # Debian 12 lists some files of /usr/lib under /lib.
  { dpkg-query -S "$path" 2>/dev/null || dpkg-query -S "${path#/usr}"; } | sed -n '$s/: .*//p'
}

copy_licenses() { # DIRECTORY FILE...
  local file package packages=()
  mkdir -p "$1"
  cp -r /usr/share/common-licenses "$1"
  for file in "${@:2}"; do
    package=$(package_of "$file")
    cp "/usr/share/doc/${package%:*}/copyright" "$1/${package%:*}"
    packages+=("$package")
  done
  cat >"$1/SOURCES" <<END
These Debian packages are included. "apt-get source NAME=VERSION" fetches a source while Debian
has it. Those marked "copyleft" are in whale-VERSION-sources.tar, beside this release's file.
END
  for package in "${packages[@]}"; do
    dpkg-query -W -f '${source:Package}=${source:Version}' "$package"
    # This may be the license of only a part, such as Debian's own files. More does no harm.
    if grep -qE 'GPL|General Public|MPL|Mozilla Public' "$1/${package%:*}"; then
      echo ' copyleft'
    else
      echo
    fi
  done | sort -u >>"$1/SOURCES"
  name_outdated "${packages[@]}"
}

# A rebuild takes the installed libraries, so it brings no security update by itself.
name_outdated() { # PACKAGE...
  local outdated
  outdated=$(LC_ALL=C apt-cache policy "$@" | awk '
    /^[^ ]/ { name = substr($1, 1, length($1) - 1) }
    $1 == "Installed:" { installed = $2 }
    $1 == "Candidate:" && $2 != installed { print name }' | sort -u | xargs)
  [[ -z $outdated ]] || cat >&2 <<END
WARNING: bundled packages are outdated, and may be missing security fixes. To update them, run
  apt-get install --only-upgrade $outdated
END
}

# Prints N of the lowest tag manylinux_2_N whose systems have all versions of symbols that the
# files need. The limits are those of auditwheel's manylinux-policy.json, from 2_34 on. What is
# newer than those known here needs a system like the builder's.
manylinux_of() { # FILE...
  local versions version
  versions=$(objdump -p "$@" | awk '/^Version References:/ { on = 1 } /^$/ { on = 0 }
    on && $1 ~ /^0x/ { print $NF }' | sort -u) || return
  for version in $versions; do
    case $version in
      GLIBC_2.[0-9][0-9]) echo "${version#GLIBC_2.}" ;;
      GLIBCXX_3.4.30 | GCC_12.*) echo 35 ;;
      GLIBC_ABI_* | GLIBCXX_3.4.3[1-9] | GLIBCXX_3.4.[4-9]? | CXXABI_1.3.1[4-9] | GCC_1[3-9].* | \
        ZLIB_1.2.1[2-9] | ZLIB_1.[3-9]*) getconf GNU_LIBC_VERSION | cut -d . -f 2 ;;
    esac
  done | sort -n - <(echo 34) | tail -n 1
}
