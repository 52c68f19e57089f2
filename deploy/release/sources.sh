#!/usr/bin/env bash
# Packs whale-VERSION-sources.tar: the sources that licenses demand for the libraries in the
# archives and wheels of the current directory. If apt cannot fetch them all, it writes
# DO_NOT_DISTRIBUTE instead. That is no failure, since a build for one's own use needs none.
set -euo pipefail
shopt -s nullglob
name=whale-${1:?usage: sources.sh VERSION}-sources
files=(whale*.{tar.gz,whl})
rm -f DO_NOT_DISTRIBUTE
[[ ${#files[@]} -gt 0 ]] || exit 0

list_in() { # FILE
  case $1 in
    *.whl) /usr/bin/python3 -c 'import sys, zipfile
print(zipfile.Path(sys.argv[1], "whale/lib/licenses/SOURCES").read_text())' "$1" ;;
    *) tar -xzOf "$1" --wildcards '*/share/licenses/SOURCES' ;;
  esac
}

work=$(mktemp -d "${TMPDIR:-/tmp}/whale-sources.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir "$work/$name"
for file in "${files[@]}"; do list_in "$file"; done >"$work/lists"
mapfile -t sources < <(sed -n 's/^\([^ ]*\) copyleft$/\1/p' "$work/lists" | sort -u)

echo "== Fetching the sources of ${#sources[@]} packages =="
rm -f "$name.tar"
if (cd "$work/$name" && apt-get source -qq --download-only --only-source "${sources[@]}") \
  &>"$work/log"; then
  tar --owner=0 --group=0 --sort=name -cf "$work/tar" -C "$work" "$name"
  mv "$work/tar" "$name.tar"
  exit
fi
cat >DO_NOT_DISTRIBUTE <<END
These files must not be distributed: ${files[*]}
You may use them yourself. They contain libraries whose licenses demand that their sources are
offered with them. The file licenses/SOURCES in each lists those. apt could not fetch them:

$(tail -n 5 "$work/log")

Add deb-src to apt's sources (sources.list(5)), and run apt-get update. If Debian has replaced a
version, run apt-get upgrade, too. Then remove these files, and run deploy/release.sh again.
END
