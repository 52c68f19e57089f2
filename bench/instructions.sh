#!/usr/bin/env bash
# Instructions per operation, counted by callgrind: a figure that a busy machine
# does not change. More than 5 % over the budget fails. That of the preset `shipped` is
# bench/instructions.txt, and that of the default build bench/instructions_default.txt.
#
#   bench/instructions.sh [--program whale_one_process] [--build DIRECTORY] [--record]
#
#   put_*, get_*   by role, on a cluster in one thread: 100-byte values, 32 in
#                  flight, three shards with one primary
#   lone_*         at the primary, with one in flight
#   long_put_all   a put of 64 KiB, all roles; most of it is copies and checksums
#   spread_get_all a get while they spread over the replicas, all roles
#   idle21_*       at the primary, beside 21 idle shards; at most 1.1 times as many
#   batch10_all    a batch of 10 puts on one shard, all roles; at most puts10_all
#   dump_json      all of `whale dump` on a sample pool, which grows if the linker has
#                  taken unoptimized copies of templates
#   gateway_*      by bench/gateway_instructions.sh; these may be 10 % over. A MULTI
#                  with ten times the commands has at most 15 times as many
#
# --record writes the budget instead: after a change that is meant to cost, or
# that saves. Needs valgrind.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
build=build/release
program=
record=0
while [[ $# -gt 0 ]]; do
  case $1 in
    --program) program=${2-} && shift 2 ;;
    --build) build=${2-} && shift 2 ;;
    --record) record=1 && shift ;;
    *)
      sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0" >&2
      exit 2
      ;;
  esac
done
if [[ $(uname -m) != x86_64 ]]; then
  echo "skipped: the budgets are instructions of x86-64"
  exit 0
fi
budget=bench/instructions_default.txt
! grep -qsx WHALE_OPTIMIZE_ALL:BOOL=ON "$build/CMakeCache.txt" || budget=bench/instructions.txt
program=${program:-$build/bench/whale_one_process}
for needed in valgrind callgrind_annotate "$program"; do
  command -v "$needed" >/dev/null || {
    echo "$0: $needed is missing; build it, or deploy/install_packages.sh --ci" >&2
    exit 2
  }
done

readonly allowed_percent=5
work=$(mktemp -d "${TMPDIR:-/tmp}/whale-instructions.XXXXXX")
trap 'rm -rf "$work"' EXIT

count() { # name operations flags...: writes the counts by role to $work/name
  valgrind -q --tool=callgrind --toggle-collect=measured \
    --callgrind-out-file="$work/out" \
    "$program" --operations "$2" --records "${RECORDS:-20000}" "${@:3}" 2>"$work/log" || {
    tail -5 "$work/log" >&2
    exit 1
  }
  # Inclusive costs: "1,234 (56.7%)  file:put_primary [program]". A function is
  # listed per file of inlined code; its largest entry is all of it.
  callgrind_annotate --inclusive=yes --threshold=100 "$work/out" |
    sed -nE 's/^ *([0-9,]+) .*:((put|get)_(submit|client|primary|backups))( .*)?$/\2 \1/p' |
    tr -d , |
    awk -v n="$2" '
      $2 > most[$1] { most[$1] = $2 }
      END { for (name in most) printf "%s %.0f\n", name, most[name] / n }' >"$work/$1"
  [[ $(wc -l <"$work/$1") -eq 8 ]] || {
    echo "$0: callgrind did not see the functions it should:" >&2
    cat "$work/$1" >&2
    exit 1
  }
}

count_dump() {
  tar -xSf tests/releases/samples/format11.tar.xz -C "$work"
  local pools=("$work"/format11/*/pool)
  valgrind -q --tool=callgrind --toggle-collect=main --callgrind-out-file="$work/out" \
    "$build/tools/whale" dump --quiet --format json --pool "${pools[0]}" - >"$work/dump"
  awk '/^totals:/ { print "dump_json", $2 }' "$work/out"
}

count plain 20000
count lone 3000 --depth 1
RECORDS=100 count long 300 --depth 4 --value-bytes 65536
count spread 20000 --spread
count idle 20000 --idle-shards 21
count puts 20000 --shards 1 --depth 30
count batch 2000 --shards 1 --depth 3 --batch 10
{
  cat "$work/plain"
  sed -n '/_primary/s/^/lone_/p' "$work/lone"
  sed -n '/put_primary/s/^/idle21_/p' "$work/idle"
  awk '/^put/ { sum += $2 } END { print "puts10_all", 10 * sum }' "$work/puts"
  awk '/^put/ { sum += $2 } END { print "batch10_all", sum }' "$work/batch"
  awk '/^get/ { sum += $2 } END { print "spread_get_all", sum }' "$work/spread"
  awk '/^put/ { sum += $2 } END { print "long_put_all", sum }' "$work/long"
  count_dump
  bench/gateway_instructions.sh "$build"
} | sort >"$work/counts"
awk '
  { n[$1] = $2 }
  END {
    if (n["idle21_put_primary"] > 1.1 * n["put_primary"]) why = "Idle shards cost a put over 10 %"
    if (n["batch10_all"] > n["puts10_all"]) why = "A batch costs more than its puts"
    if (n["gateway_multi2000"] > 15 * n["gateway_multi200"]) why = "A MULTI is not linear"
    if (why) { print why ": fix it"; exit 1 }
  }' "$work/counts" || { cat "$work/counts" && exit 1; }
if [[ $record -eq 1 ]]; then
  {
    echo "# Instructions per operation, by bench/instructions.sh --record"
    # A single MULTI varies too much. Only the ratio above counts.
    grep -v ^gateway_multi "$work/counts"
  } >"$budget"
  cat "$budget"
  exit 0
fi
join -v 2 <(grep -v '^#' "$budget" | sort) "$work/counts" |
  sed '/^gateway_multi/d; s/$/ has no budget: record one with --record/'
join <(grep -v '^#' "$budget" | sort) "$work/counts" |
  awk -v allowed="$allowed_percent" '
    BEGIN { printf "%-20s %10s %10s %8s\n", "instructions", "budget", "now", "" }
    {
      # A few instructions are no growth.
      over = $3 > $2 * (1 + ($1 ~ /^gateway/ ? 2 : 1) * allowed / 100) + 5
      printf "%-20s %10d %10d %+7.1f%%%s\n", $1, $2, $3,
        ($3 / $2 - 1) * 100, over ? "  TOO MANY" : ""
      failed += over
      budget += $2
      now += $3
    }
    END {
      if (now < budget * (1 - allowed / 100))
        print "Less than the budget: record it with bench/instructions.sh --record"
      if (failed) {
        print "More than " allowed " % over the budget: fix it, or record it"
        exit 1
      }
    }'
