#!/usr/bin/env bash
# Unmodified Redis clients in Sentinel mode, with their default settings, must continue
# when their gateway is killed. First all of them run on loopback, with gateways that have
# no flags. Then some use three hosts with the files of deploy/example: TLS and a token.
#
#   sentinel.sh WHALE
#
# counters.sh has the clients.
# Needs root, etcd, `deploy/install_packages.sh --redis-clients`, and Node.js 26 with npm.
coordinators=host1:7400,host2:7400,host3:7400
# shellcheck disable=SC2034
names=(- host1 host2 host3)
lease=10s
here=$(dirname "$(realpath "$0")")
# shellcheck source=tests/process/hosts_lib.sh
source "$here/../process/hosts_lib.sh"
# shellcheck source=tests/redis_clients/counters.sh
source "$here/counters.sh"
export WHALE_DOMAIN=shm
explain_failure() { :; }
build_counters

# In the end only gateway 1 runs, and before that only gateway 3. So every client has moved.
kill_in_turn() { # CLIENT...
  local client number
  for number in 1 2 3; do
    start_gateway $number
    await gateway $number ping
  done
  for client; do start_counter "$client" start_on 4; done
  all_continue "at its start" "$@"
  for number in 1 2; do
    stop -KILL "gateway-$number" 2>/dev/null
    all_continue "without gateway $number" "$@"
  done
  start_gateway 1
  await gateway 1 ping
  stop -KILL gateway-3 2>/dev/null
  all_continue "at a gateway that has returned" "$@"
  stop "${!pids[@]}" 2>/dev/null
  echo "ok      $*"
}

echo "On loopback:"
start_on 4 dev whale dev --redis-port 0 --dir "$work/dev"
start_gateway() { start_on 4 "gateway-$1" whale redis --port "638$1"; }
# shellcheck disable=SC2317  # await calls it
gateway() { on 4 redis-cli -e -p "638$1" "${@:2}"; }
await on 4 whale put greeting hello
SENTINELS=127.0.0.1:6381,127.0.0.1:6382,127.0.0.1:6383 kill_in_turn "${COUNTERS[@]}"

echo "On three hosts:"
"$deploy/make_access.sh" "$work/access" host1 host2 host3 >/dev/null || fail "no certificates"
CA=$work/access/ca.pem TOKEN=$(<"$work/access/read-write.token")
export CA TOKEN
localize() { sed "s|/etc/whale|$work/access|; s|/var/lib/whale|$work/$1/whale|" "$deploy/example/$2"; }
for host in 1 2 3; do
  localize $host host$host.toml >"$work/$host/whale.toml"
  mapfile -t variables < <(localize $host etcd | grep '^ETCD' | sed "/_CLUSTER=/!s/host1/host$host/")
  start_on $host etcd-$host env "${variables[@]}" ETCD_DATA_DIR="$work/$host/etcd" etcd
  start_on $host coordinator-$host whale coordinator --config "$work/$host/whale.toml"
  start_on $host server-$host whale serve --config "$work/$host/whale.toml"
done
start_gateway() { start_on "$1" "gateway-$1" whale redis --config "$work/$1/whale.toml"; }
gateway() { REDISCLI_AUTH=$TOKEN on 4 redis-cli -e --tls --cacert "$CA" -h "host$1" "${@:2}"; }
await on 1 whale put greeting hello --config "$work/1/whale.toml" --cluster $coordinators \
  --token-file "$work/access/read-write.token"
SENTINELS=host1:6379,host2:6379,host3:6379 kill_in_turn redis_py ioredis node_redis node_redis_resp3
