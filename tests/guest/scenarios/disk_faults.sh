#!/usr/bin/env bash
# One of three disks stalls, has bad blocks, is full, or is read-only. A stall
# changes nothing but the writes' time: reads are answered, and the epoch stays.
# After an error, the server stops with its reason, and the others go on. Once the
# disk is right again, the server comes back, and its log is whole.
#
# Works in the current folder. Run by tests/guest/run.sh.
set -euo pipefail
scenarios=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
guest=$scenarios/..
whale=$WHALE_BUILD/tools/whale
readonly scenarios guest whale
readonly STALL_SECONDS=2 SECTORS=$((200 << 11)) # of server 2's disk

status_is() { # condition of jq
  "$whale" status --json >/run/status 2>/dev/null &&
    jq -e "$1" /run/status >/dev/null
}
all_whole() {
  status_is '.all_active and .not_whole == [] and
    (.shards[0].replicas | length) == 3'
}
epoch() { "$whale" status --json | jq '.shards[0].epoch'; }

serve() { # number
  start_server "$1" --dir "/run/server-$1" --fabric tcp --fabric-listen "127.0.0.1:742$1" \
    --shards 1 --domain disk --pool-bytes 66MiB
}

# Reads each record at each server, and fails if one is not answered.
read_everywhere() {
  local server
  for server in 1 2 3; do
    "$whale" bench ycsb --workload c --phase run --records 100 \
      --operations 300 --replica "$server" --quiet >"out/reads-$server"
  done
}

# Changes what device-mapper does with the blocks of server 2's disk.
set_disk() { # table
  dmsetup load disk2 --table "$1"
  dmsetup suspend --nolockfs --noflush disk2
  dmsetup resume disk2
}

# Prints a table in which all blocks of a file are bad, and the others are not.
bad_blocks_under() { # file
  local at=0 first count
  while read -r first count; do
    ((first == at)) || echo "$at $((first - at)) linear /dev/loop1 $at"
    ((count == 0)) || echo "$first $count error"
    at=$((first + count))
  done < <(
    filefrag -b512 -v "$1" | tr -d .: |
      awk '$1 ~ /^[0-9]+$/ { print $4, $6 }' | sort -n
    echo "$SECTORS 0"
  )
}

stall() {
  local before begun=$SECONDS
  before=$(epoch)
  dmsetup suspend --nolockfs --noflush disk2
  "$whale" put --timeout 60s stalled value &
  local put=$!
  read_everywhere
  while ((SECONDS <= begun + STALL_SECONDS)); do sleep 0.1; done
  kill -0 $put # it waits for the disk
  dmsetup resume disk2
  wait $put
  [[ $(epoch) == "$before" ]]
  echo "RESULT: 900 reads were answered while a disk stalled for" \
    "$((SECONDS - begun)) s; the epoch is still $before"
}

# Waits until server 2 has refused or failed, for a reason.
expect_reason() { # text
  if reap server-2; then return 1; fi
  grep -F "$1" out/server-2.log
}

# Returns once server 2 has stopped because of its disk. The others go on.
expect_failure() {
  "$whale" bench ycsb --workload w --phase run --records 100 --pipeline 32 \
    --operations 1000000 --quiet >out/load 2>&1 &
  local load=$!
  expect_reason "the pool's disk has failed: cannot sync"
  kill -KILL $load
  wait $load || true
  "$whale" put --timeout 60s after failure
}

# Server 2 comes back. What it then has is on its disk, not just in memory.
expect_return() {
  serve 2
  wait_until 200 all_whole
  read_everywhere
  stop server-2
  echo 3 >/proc/sys/vm/drop_caches
  "$whale" log verify /run/server-2/pool
}

inside() {
  # shellcheck source=tests/guest/inside.sh
  source "$guest/inside.sh"
  logs=out
  disk_directory /run/disk
  mkdir -p /run/disk/{coordinator,server-1,server-3} /run/server-2 /run/thin
  ln -s /run/disk/server-{1,3} /run
  # A thin disk: its blocks take room once they are written.
  mount -t tmpfs -o size=150M none /run/thin
  truncate -s $((SECTORS * 512)) /run/thin/disk
  losetup /dev/loop1 /run/thin/disk
  load_modules dm_mod
  export DM_DISABLE_UDEV=1
  local healthy="0 $SECTORS linear /dev/loop1 0"
  dmsetup create disk2 --table "$healthy"
  before_cleanup() { dmsetup resume disk2; } # the guest could not stop
  mkfs.ext4 -q -b 4096 /dev/mapper/disk2
  mount /dev/mapper/disk2 /run/server-2

  start_coordinator --store file:/run/disk/coordinator --shards 1 --failover lease
  serve 1
  serve 2
  serve 3
  wait_until 200 all_whole
  "$whale" bench ycsb --phase load --records 100 --quiet >out/load
  echo "== A stall =="
  stall
  echo "== Bad blocks =="
  bad_blocks_under /run/server-2/pool >/run/table
  set_disk "$(cat /run/table)"
  expect_failure
  set_disk "$healthy"
  expect_return

  echo "== A read-only folder =="
  mount -o remount,ro /run/server-2
  serve 2
  expect_reason "Read-only file system; make the directory writable"
  mount -o remount,rw /run/server-2

  echo "== A full disk =="
  serve 2
  wait_until 200 all_whole
  dd if=/dev/zero of=/run/thin/other bs=1M 2>out/dd || true
  expect_failure
  rm /run/thin/other
  expect_return
  echo "RESULT: server 2 came back after bad blocks and a full disk"
}

if [[ ${1-} == --inside ]]; then
  inside
  exit
fi

mkdir -p out
truncate -s 300M disk
"$guest/run_in_uml.sh" --timeout 900 --disk disk --share out \
  env WHALE_BUILD="$WHALE_BUILD" "$scenarios/disk_faults.sh" --inside
