#!/usr/bin/env bash
# Measures puts of 100 bytes by threads that each wait for theirs: on one shared client
# of Whale, against Redis or Valkey with two replicas and WAIT 2. Prints ratios as
# Markdown, each the median of five alternating runs. About six minutes.
#
#   bench/threads.sh PROGRAM [--write] [--percent N] BUILD_DIRECTORY
#
#   PROGRAM      such as valkey-server; its best number of I/O threads counts
#   --write      also puts the table into docs/performance.md
#   --percent N  only this share of the puts; below 20 also of the repetitions
set -euo pipefail
# shellcheck source=bench/beside_peer.sh
source "$(dirname "${BASH_SOURCE[0]}")/beside_peer.sh"

measure() { # NAME STORE PUTS THREADS...
  local threads
  for threads in "${@:4}"; do
    "$build/bench/whale_blocking_threads" --store "$2" --port "$port" --threads "$threads" \
      --puts "$(scaled $((threads == 1 ? $3 / 5 : $3)))" | cut -d' ' -f1 >>"$work/$1.$threads"
  done
  stop
}

for ((run = 0; run < repetitions; ++run)); do
  for io in $(redis_thread_choices best); do
    start_redis_servers "$peer" "$work" "$port" 2 "$io"
    measure "peer$io" redis 50000 1 32 256
  done
  for fabric in tcp shm; do
    start_dev --fabric "$fabric"
    measure "$fabric" shared 200000 1 32 256
    start_dev --fabric "$fabric" --primaries-on 1
    measure "$fabric-one" shared 200000 1 32 256
  done
done

median() { sort -g | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'; }
ratio() { # NAME THREADS
  local file
  for file in "$work"/peer*."$2"; do
    paste "$work/$1.$2" "$file" | awk '{ printf "%.2f\n", $1 / $2 }' | median
  done | sort -g | sed -n 1p
}
row() { # TITLE NAME
  echo "| $1 | $(ratio "$2" 1) | $(ratio "$2" 32) | $(ratio "$2" 256) |"
}
default_rows() {
  echo "| blocking puts, as multiples of $(redis_title "$peer") with \`WAIT 2\` | 1 thread | 32 | 256 |"
  echo '|---|---|---|---|'
  row "Whale over TCP" tcp
  row "Whale over shared memory" shm
}
{
  echo "\`bench/threads.sh ${peer##*/}$percent_flag build/release\`, $repetitions repetitions:"
  echo
  default_rows
  row "Whale over TCP, \`--primaries-on 1\`" tcp-one
  row "Whale over shared memory, \`--primaries-on 1\`" shm-one
} >"$work/table"
publish "$work/table" docs/performance.md threads
