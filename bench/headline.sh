#!/usr/bin/env bash
# Measures the tables of README.md and docs/performance.md that compare Whale with
# Redis, and prints them as Markdown. About three minutes on two idle cores.
#
#   bench/headline.sh [--write] [--percent N] BUILD_DIRECTORY
#
#   --write      also puts them into the two pages, between their markers
#   --percent N  only this share of the operations and repetitions, to try the script
set -euo pipefail
# shellcheck source=bench/tables.sh
source "$(dirname "${BASH_SOURCE[0]}")/tables.sh"

records=$(scaled 100000)
repetitions=$(scaled 5)
gateway_repetitions=$(scaled 3)
"$root/bench/compare.sh" redis --fabric tcp --second-fabric shm \
  --whale "$build/tools/whale" --records "$records" --repetitions "$repetitions" \
  --operations "$(scaled 40000)" --latency-operations "$(scaled 5000)" \
  --json "$work/compare.json" >&2
"$root/bench/redis.sh" --whale "$build/tools/whale" --requests "$(scaled 30000)" \
  --rows '^(replicated SET|INCR $|[SG]ET .*-r)' \
  --repetitions "$gateway_repetitions" | tee "$work/gateway" >&2

redis="Redis $(jq -r .store_version "$work/compare.json")"

head_row() {
  echo '| | puts/s, 32 in flight | put latency, median | gets/s, 32 in flight |'
  echo '|---|---|---|---|'
}
row() { # TITLE SYSTEM [SUFFIX OF THE RUNS]
  jq -r --arg title "$1" --arg system "$2" --arg suffix "${3-}" '
    def run($name): .medians["\($system).\($name)\($suffix)"];
    def rate: "\(.operations_per_second / 1000 | round) k";
    def latency: if . == null then "" else
      "\(.p50_us | if . < 10 then (. * 10 | round) / 10 else round end) µs" end;
    "| \($title) | \(run("put32") | rate) | \(run("put1") | latency) | \(run("get32") | rate) |"
  ' "$work/compare.json"
}
default_rows() {
  row "Whale over TCP" whale_spread
  row "Whale over shared memory (one machine only)" whale_spread_shm
  row "$redis over TCP, \`SET\` and \`WAIT 2\`" redis
  row "$redis over TCP, 32 commands and one \`WAIT 2\` per packet" redis _gathered
}

{
  echo "Three replicas and the client on $machine,"
  echo "100-byte values, in memory, default flags:"
  echo
  head_row
  default_rows
} >"$work/readme"
{
  echo "\`bench/headline.sh build/release\` on $machine:"
  echo "100-byte values, $records records, $repetitions repetitions. The first four rows have default flags."
  echo
  head_row
  default_rows
  row "Whale over TCP, \`--primaries-on 1\`" whale
  row "Whale over shared memory, \`--primaries-on 1\`" whale_shm
} >"$work/performance"

gateway_row() { # TITLE NAME IN THE OUTPUT OF redis.sh
  sed -nE "s|^$2 +([0-9]+)/s, Redis +([0-9]+)/s.*|\1 \2|p" "$work/gateway" |
    awk -v title="$1" '{ printf "| %s | %.0f k | %.0f k |\n", title, $1 / 1000, $2 / 1000 }
      END { exit NR != 1 }'
}
{
  echo "By \`bench/headline.sh\`, with 50 connections and $gateway_repetitions repetitions:"
  echo
  echo "| requests/s | Whale | $redis |"
  echo '|---|---|---|'
  gateway_row "SET; Redis with \`WAIT 2\`" "replicated SET"
  gateway_row "SET" "SET -r 100000"
  gateway_row "GET" "GET -r 100000"
  gateway_row "INCR of one key" "INCR"
  gateway_row "SET, 16 per packet" "SET -P 16 -r 100000"
  gateway_row "GET, 16 per packet" "GET -P 16 -r 100000"
} >"$work/gateway_table"

publish "$work/readme" README.md headline
publish "$work/performance" docs/performance.md headline
publish "$work/gateway_table" docs/performance.md gateway
