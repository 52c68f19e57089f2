#!/usr/bin/env bash
# What TLS costs puts of 100 bytes over TCP, with 32 in flight and with one.
#
#   bench/tls.sh BUILD_DIRECTORY [RUNS]
#
# A cluster with TLS and a cluster without run at the same time, and get their load
# in turn, so that a disturbed machine slows both down. Medians of RUNS ratios.
set -euo pipefail
# shellcheck source=bench/dev_cluster.sh
source "$(dirname "${BASH_SOURCE[0]}")/dev_cluster.sh"

runs=${2:-5}
readonly plain=0 encrypted=1

puts_per_second() { # cluster in-flight operations
  use_dev "$1"
  local access=()
  [[ $1 -eq $plain ]] ||
    access=(--tls-ca "$data/tls/ca.pem" --tls-cert "$data/tls/cert.pem"
      --tls-key "$data/tls/key.pem" --token-file "$data/tls/read-write.token")
  # The handshakes of TLS are not measured.
  "$whale" bench ycsb --cluster "$cluster" "${access[@]}" --workload w --phase run \
    --distribution uniform --records 100000 --value-bytes 100 --pipeline "$2" \
    --operations "$3" --warmup 50ms --quiet --json "$work/run.json" >/dev/null
  jq -j '.phases[-1].operations_per_second, " "' "$work/run.json"
}
compare() { # in-flight operations
  for ((run = 0; run < runs; ++run)); do
    puts_per_second "$plain" "$@"
    puts_per_second "$encrypted" "$@"
    echo
  done >"$work/runs"
  printf 'With %d in flight, puts with TLS reach %.2f of the rate of plaintext.\n' "$1" \
    "$(median_ratio "$work/runs")"
}

use_dev "$plain"
start_dev --fabric tcp --primaries-on 1 --redis-port 0
use_dev "$encrypted"
start_dev --fabric tcp --primaries-on 1 --redis-port 0 --tls
compare 32 100000
compare 1 3000
