# shellcheck shell=bash
# For scripts that measure tables of the documents. Sourced by a script whose head says
# how it is called: [--write] [--percent N] BUILD_DIRECTORY. Sets `root`, `build`,
# `write`, `machine`, and `work`, a directory that ends with the script.
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
write=0 percent=100 build=
usage() { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$0"; }
while [[ $# -gt 0 ]]; do
  case $1 in
    --write) write=1 ;;
    --percent) percent=${2-} && shift ;;
    -h | --help) usage && exit 0 ;;
    -*) usage >&2 && exit 2 ;;
    *) build=$1 ;;
  esac
  shift || true
done
[[ -n $build && $percent =~ ^[1-9][0-9]*$ ]] || { usage >&2 && exit 2; }
work=$(mktemp -d "${TMPDIR:-/tmp}/whale-tables.XXXXXX")
trap 'rm -rf "$work"' EXIT
# shellcheck disable=SC2034  # for the script that sources this
machine="one machine with $(nproc) cores ($(sed -n '/^model name/{s/.*: //p;q}' /proc/cpuinfo))"

# Short runs keep their five repetitions, unless they only try the script.
# shellcheck disable=SC2034
repetitions=$((percent < 20 ? 1 : 5))
# shellcheck disable=SC2034
percent_flag=$([[ $percent -eq 100 ]] || echo " --percent $percent")

scaled() { echo $((($1 * percent + 99) / 100)); }

# Prints a table. With --write, also puts it into the page, between its markers.
publish() { # FILE PAGE MARKER
  printf '\n<!-- %s, %s -->\n' "$2" "$3"
  cat "$1"
  [[ $write -eq 1 ]] || return 0
  grep -qxF "<!-- /$3 -->" "$root/$2" || { echo "$2 has no marker $3" >&2 && exit 2; }
  sed -i -e "\|^<!-- $3 -->|r $1" -e "\|^<!-- $3 -->|,\|^<!-- /$3 -->|{/^<!-- /!d}" "$root/$2"
}
