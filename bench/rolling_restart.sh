#!/usr/bin/env bash
# The longest wait of a write while two servers in turn are restarted in order.
#
#   bench/rolling_restart.sh BUILD_DIRECTORY [RECORDS]
#
# The cluster has RECORDS records and the default lease. A server gets SIGTERM
# under puts, and starts again when it has exited. The wait covers the hand-over,
# the server's return and that of its primaries. Fails if a put fails.
set -euo pipefail
# shellcheck source=bench/dev_cluster.sh
source "$(dirname "${BASH_SOURCE[0]}")/dev_cluster.sh"

records=${2:-100000}
gap=$build/bench/whale_failover_gap

start_dev --redis-port 0
"$whale" bench ycsb --cluster "$cluster" --workload a \
  --records "$records" --operations 1 --threads 1 --pipeline 32 \
  --value-bytes 100 >"$work/load.log" 2>&1
for server in 1 2; do # without any server of its own, `whale dev` would end
  await_whole
  process=$(process_of "$server")
  mapfile -d '' -t command <"/proc/$process/cmdline"
  "$gap" --cluster "$cluster" --orderly --kill "$process" >"$work/gap" &
  load=$!
  tail --pid "$process" --sleep-interval 0.05 -f /dev/null
  "$whale" "${command[@]:1}" >>"$work/servers.log" 2>&1 &
  devs+=("$!") # ends with the cluster
  wait "$load"
  "$whale" status --cluster "$cluster" >"$work/status"
  if grep -q ' of 3 replicas' "$work/status"; then
    echo "server $server had not rejoined when the measurement ended" >&2
    exit 1
  fi
  read -r longest median failed <"$work/gap"
  echo "Graceful restart of server $server: longest wait of a put $longest ms, median of the keys $median ms," \
    "$failed puts failed"
  [[ $failed -eq 0 ]]
done
