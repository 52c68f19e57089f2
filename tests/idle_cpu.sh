#!/usr/bin/env bash
# What an idle cluster costs: starts one, lets it come to rest, and prints the
# processor time of all its processes over 10 s, in percent of one core.
#
#   tests/idle_cpu.sh [WHALE]        default: build/release/tools/whale
#
# A measurement, not a test: the exit code is 0 whatever the figure.
set -euo pipefail
whale=${1:-$(dirname "${BASH_SOURCE[0]}")/../build/release/tools/whale}
seconds=10
lease=
# shellcheck source=tests/support/cluster.sh
source "$(dirname "$0")/support/cluster.sh"
start_dev --dir "$work/data"
"$whale" put idle ready --cluster "127.0.0.1:$port" >/dev/null
dev_pid=${pids[dev]}

# Clock ticks of `whale dev` and its children, in user and kernel mode.
ticks() {
  local total=0 stat fields
  for stat in /proc/[0-9]*/stat; do
    fields=$(sed 's/.*) //' "$stat" 2>/dev/null) || continue
    read -r -a fields <<<"$fields"
    if [[ $stat == "/proc/$dev_pid/stat" || ${fields[1]-} == "$dev_pid" ]]; then
      total=$((total + fields[11] + fields[12]))
    fi
  done
  echo "$total"
}

sleep 3 # servers probe less often after two quiet seconds
before=$(ticks)
sleep "$seconds"
after=$(ticks)
hertz=$(getconf CLK_TCK)
awk -v t=$((after - before)) -v s="$seconds" -v hz="$hertz" 'BEGIN {
  printf "idle cluster: %.1f %% of one core over %d s\n", 100 * t / hz / s, s
}'
