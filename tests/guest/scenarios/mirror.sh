#!/usr/bin/env bash
# `whale bench mirror` on soft-RoCE, and a libpmemobj pool that moves from fs-dax to
# ordinary memory through its volume.
#
# Works in the current folder. Run by tests/guest/run.sh.
set -euo pipefail
scenarios=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
guest=$scenarios/..
whale=$WHALE_BUILD/tools/whale
bank=$WHALE_BUILD/tests/process_test_pmem_bank
readonly scenarios guest whale bank

inside() {
  # shellcheck source=tests/guest/inside.sh
  source "$guest/inside.sh"
  rxe_here
  "$whale" bench mirror --fabric verbs --methods none,sm-rc,sm-ob,sm-dd --epochs 1,64 \
    --stores 8 --transactions 3 --verbs dial-ms=60000
  echo "RESULT: SM-RC, SM-OB and SM-DD run on soft-RoCE"

  export WHALE_TIMEOUT=60s
  dax_directory 0 /mnt/pm
  start_dev --redis-port 0 --replicas 1 --shards 1 --pool-bytes 96MiB --lease 60s
  "$whale" volume run --volume bank --pool /mnt/pm/pool -- "$bank" /mnt/pm/pool 0 0
  "$whale" volume run --volume bank --pool /mnt/pm/pool -- "$bank" /mnt/pm/pool 2 20
  "$whale" volume run --volume bank --pool /run/pool -- "$bank" /run/pool 0 0 |
    grep -x 'ok 20 20 0 0'
  echo "RESULT: a pool on DAX continues in ordinary memory"
}

if [[ ${1-} == --inside ]]; then
  inside
  exit
fi

truncate -s 256M nvdimm0
"$guest/run_in_guest.sh" --nvdimm nvdimm0 --timeout 900 \
  env WHALE_BUILD="$WHALE_BUILD" "$scenarios/mirror.sh" --inside
