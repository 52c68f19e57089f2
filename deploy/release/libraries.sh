# shellcheck shell=bash
# Finds the system's libraries that the archive and the wheel carry, and their licenses.

libraries_of() { # FILE...
  local list
  list=$(env -u LD_LIBRARY_PATH -u LD_PRELOAD ldd "$@") || return
  if grep 'not found' <<<"$list" >&2; then return 1; fi
  awk '$2 == "=>" { print $3 }' <<<"$list" | sort -u
}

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
  echo 'These Debian packages are included. "apt-get source NAME=VERSION" fetches a source.' \
    >"$1/SOURCES"
  dpkg-query -W -f '${source:Package}=${source:Version}\n' "${packages[@]}" | sort -u >>"$1/SOURCES"
}
