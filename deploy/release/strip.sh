#!/usr/bin/env bash
# Strips the programs and shared libraries of an installed tree. The program `whale` loses only
# its debug sections, because the report of a crash takes its names from the symbol table.
set -euo pipefail
installed=${1:?usage: strip.sh INSTALLED_TREE}
[[ -d $installed ]] || { echo "$0: $installed is not a directory" >&2 && exit 1; }

find "$installed" -type f \( -perm -u+x -o -name '*.so' -o -name '*.so.*' \) -print0 |
  while IFS= read -r -d '' file; do
    cmp --silent --bytes 4 "$file" <(printf '\177ELF') || continue
    case $file in
      */bin/whale) strip --strip-debug "$file" ;;
      *) strip "$file" ;;
    esac
  done
