#!/usr/bin/env bash
# Counts TCP segments, system calls and context switches per put, of client and
# cluster together. It runs in a network namespace of its own, and needs root and perf.
#
#   bench/packets.sh BUILD_DIRECTORY [FLAGS OF whale dev...]
#
#   PUTS   of each row (100000)
#   ROWS   such as "shared:32 own:32 async:32": threads on one client, threads with a
#          client each, and puts in flight from one thread
set -euo pipefail
if [[ -z ${WHALE_IN_NAMESPACE-} && ${1--} != -* ]]; then
  WHALE_IN_NAMESPACE=1 exec unshare --net "$0" "$@"
fi
# shellcheck source=bench/dev_cluster.sh
source "$(dirname "${BASH_SOURCE[0]}")/dev_cluster.sh"
ip link set lo up
start_dev --fabric tcp --redis-port 0 "${@:2}"
await_whole
puts=${PUTS:-100000}
servers=$(pgrep -d, -P "$dev" -f 'serve --id')

segments() { awk '/^Tcp: [0-9]/ { print $12 }' /proc/net/snmp; }
events=(-x ',' -e raw_syscalls:sys_enter -e context-switches)

echo "| per put | TCP segments | system calls | context switches | puts per second |"
echo "|---|---|---|---|---|"
for row in ${ROWS:-shared:1 shared:32 shared:256 own:32 async:32}; do
  before=$(segments)
  perf stat "${events[@]}" -o "$work/servers" -p "$servers" -- \
    perf stat "${events[@]}" -o "$work/client" -- "$build/bench/whale_blocking_threads" \
    --store "${row%:*}" --threads "${row#*:}" --port "$port" --puts "$puts" >"$work/result"
  read -r rate all <"$work/result"
  awk -F, -v row="$row" -v all="$all" -v rate="$rate" -v segments=$(($(segments) - before)) '
    /sys_enter/ { calls += $1 } /context-switches/ { switches += $1 }
    END { printf "| %s | %.2f | %.2f | %.2f | %d |\n", row, segments / all, calls / all,
                 switches / all, rate }' "$work/servers" "$work/client"
done
