#!/usr/bin/env bash
# Packs the Python client and the C library of an installed tree as a wheel, in the current
# directory.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=deploy/release/libraries.sh
source "$here/libraries.sh"
installed=${1:?usage: wheel.sh INSTALLED_TREE}
# What PEP 600 lets a wheel expect of the system.
readonly OF_SYSTEM='/lib(c|m|z|stdc\+\+|gcc_s|resolv)\.so'

mkdir python
cp -r "$here"/../../client/python/{pyproject.toml,whale} "$here/../../LICENSE" python
/usr/bin/python3 -m pip wheel --quiet --no-index --no-build-isolation --wheel-dir pure ./python
/usr/bin/python3 -m zipfile --extract pure/*.whl unpacked

library=$(find "$installed" -name libwhale.so.0)
module=${library%/*}/whale/client.so
list=$(libraries_of "$module" | grep -Ev "$OF_SYSTEM")
mapfile -t libraries <<<"$list"
private=unpacked/whale/lib/whale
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
"$here/weaken.py" "$private"/*
copy_licenses unpacked/whale/lib/licenses "${libraries[@]}" /usr/include/xxhash.h

minor=$(manylinux_of "$library" "$module" "${libraries[@]}")
sed -i -e "s/^Tag: .*/Tag: py3-none-manylinux_2_${minor}_x86_64/" \
  -e 's/^Root-Is-Purelib: .*/Root-Is-Purelib: false/' unpacked/*.dist-info/WHEEL
/usr/bin/python3 -m wheel pack unpacked >/dev/null
