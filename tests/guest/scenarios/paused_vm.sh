#!/usr/bin/env bash
# The guest runs a shard's primary and a gateway, and this machine the rest of the cluster. QEMU
# stops the guest with its clocks, the shard fails over, and a key gets a new value. Then the guest
# continues, and hears only a Redis client. That client must not get the old value.
#
# Works in the current folder. Run by tests/guest/run.sh.
set -euo pipefail
scenarios=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
guest=$scenarios/..
whale=$WHALE_BUILD/tools/whale
readonly scenarios guest whale
# The guest has one address for the cluster, and one for the Redis client.
readonly HOST=10.90.0.1 SERVER=10.90.0.2 GATEWAY=10.90.0.3
readonly POOL=(--shards 1 --pool-bytes 72MiB --domain shm --fabric tcp --spin 0)
# No packet can leave the network of this scenario.
[[ $# -gt 0 ]] || exec unshare --map-root-user --net "$0" on_this_machine
logs=out
# shellcheck source=tests/guest/inside.sh
source "$guest/inside.sh"
export WHALE_CLUSTER=$HOST:$port WHALE_TIMEOUT=60s

in_the_guest() {
  load_modules virtio_net
  wait_until 20 ip link set eth0 up
  ip address add $SERVER/24 dev eth0
  ip address add $GATEWAY/24 dev eth0
  start_server 1 --coordinator "$WHALE_CLUSTER" "${POOL[@]}"
  start gateway "$whale" redis --host $GATEWAY --port 6379 --timeout 3s --primary-reads
  until [[ -e out/end ]]; do sleep 1; done
}

members() { "$whale" status --json | jq -c '[.shards[0].replicas[].server]'; }
guest_leads() {
  "$whale" admin set-chain 0 1,2,3 --wait || true
  [[ $(members) == "[1,2,3]" && $(redis-cli -h $GATEWAY get key) == old ]]
}
guest_is_stopped() {
  echo "info status" >monitor.in
  tail -n 2 "$logs/monitor.log" | grep -q "VM status: paused"
}

pause_during_a_failover() { # the policy's --failover
  "$whale" admin set-policy --failover "$1"
  "$whale" put key old
  await guest_leads
  # A busy reader keeps all leases fresh.
  start reader redis-cli -h $GATEWAY -r -1 get key
  await grep -q old "$logs/reader.log"
  local connection reply
  exec {connection}<>/dev/tcp/$GATEWAY/6379
  printf 'PING\r\n' >&"$connection"
  read -r -t "$await_seconds" -u "$connection" reply
  echo stop >monitor.in
  await guest_is_stopped
  stop reader || true
  ip route add blackhole $SERVER
  # A busy machine may have replaced the primary before the pause, which is safe too.
  await "$whale" put key new
  [[ $(members) != *1* ]] || fail "the stopped guest is still a member"
  printf 'GET key\r\n' >&"$connection"
  echo cont >monitor.in
  read -r -t "$await_seconds" -u "$connection" reply
  [[ $reply != \$3* ]] || read -r -t "$await_seconds" -u "$connection" reply
  exec {connection}>&-
  [[ $reply == -* || $reply == new* ]] || fail "with --failover $1, the guest returned $reply"
  echo "RESULT: with --failover $1, the guest replied: ${reply%$'\r'}"
  ip route delete blackhole $SERVER
}

on_this_machine() {
  ip link set lo up
  ip tuntap add guest mode tap
  ip address add $HOST/24 dev guest
  ip link set guest up
  mkdir out
  mkfifo monitor.in monitor.out
  start monitor cat monitor.out
  # The emulated server must not lose its lease merely by being slow.
  start_coordinator --host $HOST --shards 1 --lease 10s
  local id policy
  for id in 2 3; do
    start_server $id --coordinator "$WHALE_CLUSTER" --fabric-listen $HOST:0 "${POOL[@]}"
  done
  start guest "$guest/run_in_guest.sh" --tap guest --monitor monitor --share out --cpus 1 \
    --memory 1G --timeout 900 env WHALE_BUILD="$WHALE_BUILD" "$0" in_the_guest
  await "$whale" put key old
  for policy in fast lease; do pause_during_a_failover $policy; done
  touch out/end
  reap guest
}

"$1"
