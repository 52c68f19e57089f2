#!/usr/bin/env bash
# Measures Whale's rates relative to Redis, to other programs such as Valkey, and to
# the floor, and prints them as Markdown. Each is the median of five alternating runs,
# with 100-byte values. About five minutes for each program on two idle cores. Then it
# runs bench/threads.sh with the first program.
#
#   bench/ratios.sh PROGRAM[,..] [--write] [--percent N] BUILD_DIRECTORY
#
#   PROGRAM      such as valkey-server; it runs with its best number of I/O threads
#   --write      also puts the table into docs/performance.md, between its markers
#   --percent N  only this share of the operations and repetitions, to try the script
set -euo pipefail
peers=("")
[[ ${1--} == -* ]] || { IFS=, read -r -a peers <<<"$1" && shift; }
# shellcheck source=bench/tables.sh
source "$(dirname "${BASH_SOURCE[0]}")/tables.sh"
for peer in "${peers[@]}"; do
  command -v "$peer" >/dev/null || { usage >&2 && exit 2; }
done

# The counts make each run last one to three seconds on two cores.
compare() { # NAME STORE OPERATIONS WHALE'S_OPERATIONS FLAGS...
  "$root/bench/compare.sh" "$2" --whale "$build/tools/whale" --runs put32 \
    --records "$(scaled 100000)" --repetitions "$(scaled 5)" --operations "$(scaled "$3")" \
    --whale-operations "$(scaled "$4")" --json "$work/$1.json" "${@:5}" >&2
}
compare shm redis 55000 1600000
compare floor floor 1500000 1600000
for i in "${!peers[@]}"; do
  compare "tcp$i" redis 65000 500000 --fabric tcp --peer "${peers[i]}" --io-threads best
  "$root/bench/redis.sh" --whale "$build/tools/whale" --peer "${peers[i]}" --replicas 0 \
    --io-threads best --value-bytes 100 --rows '^[SG]ET -P 16 -r' \
    --requests "$(scaled 1000000)" --repetitions "$(scaled 5)" | tee "$work/gateway$i" >&2
done

put_row() { # NAME TITLE, in which PEER stands for the other store
  jq -r --arg title "$2" 'def short: . * 100 | round / 100;
    .store_title as $peer | "| \($title | sub("PEER"; $peer))"
    + " | \(.put_throughput_ratio_spread | short) | \(.put_throughput_ratio | short) |"
  ' "$work/$1.json"
}
gateway_row() { # COMMAND NAME
  local title
  title=$(sed -nE 's/^Whale against (.*) with .*/\1/p' "$work/$2")
  sed -nE "s/^$1 .* ratio ([0-9.]+) .*(io-threads [0-9]+)/| $1 through the gateway, 16 per \
packet, to $title, \2, without replicas | \1 | |/p" "$work/$2"
}
{
  echo "\`bench/ratios.sh $(IFS=, && echo "${peers[*]##*/}") build/release\` on $machine:"
  echo
  echo "| Whale's rate, as a ratio | default flags | \`--primaries-on 1\` |"
  echo '|---|---|---|'
  put_row shm "puts on shared memory, to PEER, with \`WAIT 2\`"
  for i in "${!peers[@]}"; do
    put_row "tcp$i" "puts over TCP, to PEER, with \`WAIT 2\`"
    gateway_row SET "gateway$i"
    gateway_row GET "gateway$i"
  done
  put_row floor "puts on shared memory, to a program that only copies and replies"
} >"$work/table"
publish "$work/table" docs/performance.md ratios
flags=(--percent "$percent")
[[ $write -eq 0 ]] || flags+=(--write)
"$root/bench/threads.sh" "${peers[0]}" "${flags[@]}" "$build"
