#!/usr/bin/env bash
# Power fails again and again while clients write over TCP to three servers in
# domain disk, whose pools are on one ext4. After each loss, every key is read at
# every replica. With `--persist always`, nothing acknowledged is lost. With an
# interval, only the last writes are lost, and `whale status` names their
# versions. The histories of all boots together are linearizable.
#
# Lost are the memory of all processes, the page cache, and the disk's own cache:
# each block that was written since the last flush has its old or its new bytes.
#
#   power_cuts.sh [always|interval=TIME]...   both, with 100ms, by default
#
# WHALE_POWER_CUTS: cuts for each policy, 3 by default. Works in the current
# folder. Run by tests/guest/run.sh.
set -euo pipefail
scenarios=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
guest=$scenarios/..
readonly scenarios guest
readonly KEYS=20 CUTS=${WHALE_POWER_CUTS:-3} MOST_LOST_MS=1000

start_client() { # boot number arguments...
  local history=out/history.$1.$2 client=$(($1 * 3 + $2))
  shift 2
  "$WHALE_BUILD/tests/process_test_client" --cluster 127.0.0.1:7400 \
    --history "$history" --client $client --seed $client --keys $KEYS \
    --in-flight 32 "$@"
}

inside() { # boot policy
  # shellcheck source=tests/guest/inside.sh
  source "$guest/inside.sh"
  disk_directory /run/disk
  whale=$WHALE_BUILD/tools/whale logs=out
  start_dev --dir /run/disk/cluster --domain disk --persist "$2" --fabric tcp --shards 1 \
    --pool-bytes 66MiB
  "$whale" status --json >"out/status.$1"
  start_client "$1" 0 --operations 0 --final-replicas 3
  if (($1 < CUTS)); then
    start_client "$1" 1 --operations 1000000 &
    start_client "$1" 2 --operations 1000000 &
    wait -n # the power fails before
    return 1
  fi
  stop dev
}

# Runs one boot, and cuts the power at a random moment under load.
boot() { # boot policy
  "$guest/run_in_uml.sh" --timeout 200 --share out --disk "$disk" \
    --pid-file guest.pid env WHALE_BUILD="$WHALE_BUILD" \
    WHALE_POWER_CUTS="$CUTS" "$scenarios/power_cuts.sh" --inside "$@" &
  local running=$! answers=$((200 + RANDOM % 1000))
  while kill -0 $running 2>/dev/null; do
    if (($(cat "out/history.$1."[12] 2>/dev/null | grep -c ^A) > answers)); then
      kill -KILL -- "-$(cat guest.pid)"
      wait $running || true
      return
    fi
    sleep 0.05
  done
  wait $running
}

test_policy() { # policy
  local check=$WHALE_BUILD/tests/process_test_check_histories
  local i lost histories=() with_ranges=()
  rm -rf out "$disk"
  mkdir out
  truncate -s 300M "$disk"
  for ((i = 0; i <= CUTS; ++i)); do
    boot "$i" "$1" || {
      cat out/dev.log
      return 1
    }
    if ((i > 0)); then
      histories+=(--boot)
      with_ranges+=(--boot)
    fi
    mapfile -t lost < <(jq '.shards[0].lost_writes | last // empty |
      .begin, .end' "out/status.$i")
    [[ ${#lost[@]} == 0 ]] || with_ranges+=(--lost "${lost[@]}" "$MOST_LOST_MS")
    histories+=("out/history.$i."*)
    with_ranges+=("out/history.$i."*)
  done
  if ! "$check" "${with_ranges[@]}" >checked; then
    cat checked
    cp --sparse=always "$disk" disk # has the servers' logs
    return 1
  fi
  # The check must be able to fail: without the ranges, these servers have
  # answered before their disks had the writes.
  if grep -q '^lost [1-9]' checked && "$check" "${histories[@]}" >unchecked; then
    echo "the check does not find lost writes"
    return 1
  fi
  echo "RESULT: --persist $1, $((SECONDS / (CUTS + 1))) s for each boot"
  sed 's/^/RESULT:   /' checked
}

if [[ ${1-} == --inside ]]; then
  inside "$2" "$3"
  exit
fi

# In memory: a flush waits for no disk of this machine.
disk=$(mktemp /dev/shm/whale-disk.XXXXXX)
trap 'rm -f "$disk"' EXIT
[[ $# -gt 0 ]] || set -- always interval=100ms
for policy in "$@"; do
  SECONDS=0
  test_policy "$policy"
done
