#!/usr/bin/env bash
# Builds the files of a release, and their checksums, on Debian. Installs missing packages.
# All come from the preset `shipped`, which optimizes everything.
#
#   deploy/release.sh [--out DIR] [KIND...]
#
#   deb        the Debian package, with everything
#   archive    runs wherever it is unpacked, without root or packages; has no SDK but
#              that for Java, and no modules for volumes
#   wheel      the Python client with the C library
#   --out DIR  where they go (default: build/dist)
#
# Without a KIND, it makes all three. The archive and the wheel contain libraries whose licenses
# demand their sources. Those are packed as whale-VERSION-sources.tar, if apt can fetch them
# (deb-src). If not, DO_NOT_DISTRIBUTE says so: the files are then only for your own use.
set -euo pipefail
top=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
usage() { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$0"; }

out=$top/build/dist
kinds=()
while [[ $# -gt 0 ]]; do
  case $1 in
    deb | archive | wheel) [[ ${kinds[*]} == *$1* ]] || kinds+=("$1") ;;
    --out) out=$(realpath -m "${2:?--out needs a directory}") && shift ;;
    -h | --help) usage && exit ;;
    *) { echo "$0: unknown argument: $1" && usage; } >&2 && exit 2 ;;
  esac
  shift
done
[[ ${#kinds[@]} -gt 0 ]] || kinds=(deb archive wheel)
umask 022
mkdir -p "$out"

"$top/deploy/install_packages.sh" --release
WHALE_PRESET=shipped "$top/deploy/build.sh" --sdk
build=$top/build/shipped
cmake --build "$build" -j "$("$top/deploy/jobs.sh")" --target whale_replication whale_bench_peer

work=$(mktemp -d "${TMPDIR:-/tmp}/whale-release.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
cd "$work"
cmake --install "$build" --prefix "$work/installed" >/dev/null
"$top/deploy/release/strip.sh" "$work/installed"
for kind in "${kinds[@]}"; do
  echo "== Packing: $kind =="
  case $kind in
    deb) cpack --config "$build/CPackConfig.cmake" &>log || { cat log >&2 && exit 1; } ;;
    *) "$top/deploy/release/$kind.sh" "$work/installed" ;;
  esac
done

shopt -s nullglob
mv whale*.{deb,tar.gz,whl} "$out"
version=$(installed/bin/whale --version | awk 'NR == 1 { print $2 }')
cd "$out"
"$top/deploy/release/sources.sh" "$version"
sha256sum whale*.{deb,tar.gz,whl,tar} >SHA256SUMS
du -h "$out"/{whale*.{deb,tar.gz,whl,tar},SHA256SUMS}
[[ ! -e DO_NOT_DISTRIBUTE ]] || cat DO_NOT_DISTRIBUTE >&2
