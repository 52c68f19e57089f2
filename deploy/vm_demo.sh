#!/usr/bin/env bash
# Shows a virtual machine that is killed and continues by itself: a Linux guest counts for a
# TCP client, dies without warning, and a standby resumes it from its volume.
#
#   deploy/vm_demo.sh [WHALE]
#
# WHALE is build/release/tools/whale by default. The first run installs QEMU and
# downloads Debian's kernel (tests/guest/setup.sh). Uses ports from PORT (17500) on.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
whale=${1:-$root/build/release/tools/whale}
port=${PORT:-17500}
guest_port=$((port + 40))
# The environment may name a deployed cluster, its credentials and its data.
unset WHALE_CONFIG WHALE_DIR WHALE_TOKEN_FILE "${!WHALE_TLS@}"
export WHALE_CLUSTER=127.0.0.1:$port
work=$(mktemp -d)
cluster='' first='' second=''

cleanup() {
  for process in $second $first $cluster; do
    if kill "$process" 2>/dev/null; then wait "$process" || true; fi
  done
  rm -rf "$work"
}
trap cleanup EXIT

await() { # process log pattern
  until grep -qs "$3" "$2"; do
    kill -0 "$1" 2>/dev/null || { cat "$work"/*.log >&2 && exit 1; }
    sleep 0.1
  done
}
start_host() { # name
  "$whale" vm run --standby --volume demo --disk "$work/disk.img" -- "${qemu[@]}" \
    2>"$work/$1.log" &
}
count() { # sets `number`
  exec 3<>"/dev/tcp/127.0.0.1/$guest_port"
  for _ in 1 2 3; do
    echo next >&3
    read -r -t 60 number <&3
    echo "the guest counts: $number"
  done
  exec 3>&-
}

echo "== A cluster of three servers, and a guest with a counter"
"$root/tests/guest/vm/make_guest.sh" "$work"
mapfile -t qemu < <("$root/tests/guest/vm/qemu_command.sh" "$work" "$guest_port")
"$whale" dev --port "$port" --redis-port 0 --mirrors 2 --lease 30s \
  --ready-file "$work/ready" >"$work/cluster.log" 2>&1 &
cluster=$!
await "$cluster" "$work/ready" .
start_host first
first=$!
await "$first" "$work/console" 'counter: ready'
cat "$work/first.log"

echo "== The same command again, as on another host"
start_host second
second=$!
await "$second" "$work/second.log" waiting
cat "$work/second.log"
count
before=$number

echo "== kill -9: QEMU and the guest's memory are gone, and so is the disk image"
rm "$work/disk.img"
kill -9 "$first"
wait "$first" 2>/dev/null || true
await "$second" "$work/second.log" resumed
tail -n +2 "$work/second.log"
count
[[ $number -eq $((before + 3)) && ! -s $work/console ]]
echo "== The guest has continued by itself, without a boot"
