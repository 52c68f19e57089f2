#!/usr/bin/env bash
# The archive of deploy/release.sh on soft-RoCE, with the system's RDMA drivers hidden.
#
# Only when named, as by `tests/full.sh release`: it needs the archive in build/dist.
#
# Works in the current folder. Run by tests/guest/run.sh.
set -euo pipefail
scenarios=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
guest=$scenarios/..

if [[ ${1-} != --inside ]]; then
  tar -xf "$WHALE_BUILD"/../dist/whale-*.tar.gz
  exec "$guest/run_in_guest.sh" --timeout 600 "$scenarios/archive.sh" --inside "$PWD"/whale-*/bin/whale
fi

# shellcheck source=tests/guest/inside.sh
source "$guest/inside.sh"
rxe_here
for directory in /etc/libibverbs.d /usr/lib/*/libibverbs; do mount -t tmpfs tmpfs "$directory"; done
if ibv_devices | grep rxe0; then exit 1; fi
WHALE_TIMEOUT=120s RECORDS=100 OPERATIONS=200 "$guest/../../deploy/main_job.sh" "$2" /run/data \
  --fabric verbs --shards 1 --pool-bytes 128MiB --start-timeout 300s | tee job
[[ $(grep -cE '^[1-3] +alive .* verbs ' job) == 3 ]]
