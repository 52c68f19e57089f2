#!/usr/bin/env bash
# An ext4 of the guest on a thin volume of 100 GiB. It gets a source tree. Then guest and
# `whale volume serve` are killed while files are written. After the next boot, on a new
# server, the file system has every file that was synced, and is clean after fstrim.
#
# Works in the current folder. Run by tests/guest/run.sh.
set -euo pipefail
scenarios=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
guest=$scenarios/..
whale=$WHALE_BUILD/tools/whale
tree=$guest/../../volume
readonly scenarios guest whale tree
# The cluster runs on this machine.
[[ $# -gt 0 ]] || port=$("$guest/../reserve_ports.py" $$)
# shellcheck source=tests/guest/inside.sh
source "$guest/inside.sh"
export WHALE_TIMEOUT=60s

contents() { seq "$1" $(($1 * 7 % 50 * 500 + $1)); }

mount_disk() {
  load_modules virtio_blk ext4
  wait_until 20 test -b /dev/vda
  [[ $1 == old ]] || mkfs.ext4 -q /dev/vda
  mkdir -p /mnt/disk
  mount -o discard /dev/vda /mnt/disk
}

write_files() {
  local i
  mount_disk new
  cp -r "$tree" /mnt/disk/tree
  sync
  for ((i = 1; ; ++i)); do
    contents $i | tee "/mnt/disk/$i" >"/mnt/disk/scratch-$i"
    rm -f "/mnt/disk/scratch-$((i - 1))"
    sync "/mnt/disk/$i" /mnt/disk
    echo $i >>out/synced
  done
}

check_files() {
  local i
  mount_disk old
  while read -r i; do
    contents "$i" | cmp - "/mnt/disk/$i"
  done <out/synced
  diff -r "$tree" /mnt/disk/tree
  fstrim -v /mnt/disk
  umount /mnt/disk
  e2fsck -fn /dev/vda
  echo "RESULT: ext4 is clean, and has all $(wc -l <out/synced) synced files"
}

case ${1-} in
  --write) write_files ;;
  --check)
    check_files
    exit
    ;;
esac

serve() { # socket
  start volume "$whale" volume serve disk --size 100GiB --cache none --socket "$1"
  await grep serving "$logs/volume.log"
}
boot() { # socket argument
  "$guest/run_in_guest.sh" --share out --pid-file emulator --timeout 900 \
    --drive "nbd+unix:///?socket=$PWD/$1" env WHALE_BUILD="$WHALE_BUILD" "$scenarios/nbd.sh" "$2"
}
has_synced() { [[ -e out/synced && $(wc -l <out/synced) -ge 20 ]]; }

booted=''
before_cleanup() { [[ -z $booted ]] || { kill "$booted" && wait "$booted"; }; }
mkdir out
export WHALE_CLUSTER=127.0.0.1:$port
start_dev --redis-port 0 --shards 1 --pool-bytes 256MiB --lease 30s
serve first.sock
boot first.sock --write &
booted=$!
wait_until 600 has_synced
kill -KILL "$(cat emulator)" "${pids[volume]}"
reap volume || true
wait "$booted" || true
booted=''
serve second.sock
boot second.sock --check
