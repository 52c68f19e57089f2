#!/usr/bin/env bash
# Unmodified Redis clients in Sentinel mode, with their default settings, must continue
# when their gateway is killed. First all of them run on loopback, with gateways that have
# no flags. Then some use three hosts with the files of deploy/example: TLS and a token.
#
#   sentinel.sh WHALE
#
# Each program in sentinel/ increments the key $KEY for ever. $SENTINELS has the addresses,
# and $CA and $TOKEN are set for TLS.
# Needs root, etcd, `deploy/install_packages.sh --redis-clients`, and Node.js 20 with npm.
coordinators=host1:7400,host2:7400,host3:7400
# shellcheck disable=SC2034
names=(- host1 host2 host3)
lease=10s
here=$(dirname "$(realpath "$0")")
# shellcheck source=tests/process/hosts_lib.sh
source "$here/../process/hosts_lib.sh"
export WHALE_DOMAIN=shm NODE_PATH=$here/../../build/redis_clients/sentinel/node_modules
explain_failure() { :; }

"$here/lint.sh" "$here"/sentinel/*.{go,php,rb} || fail "a client fails its language's check"
[[ -d $NODE_PATH/redis && -d $NODE_PATH/ioredis ]] ||
  npm install --silent --no-audit --no-fund --prefix "${NODE_PATH%/*}" redis@5 ioredis@5 ||
  fail "npm cannot install the clients"
GO111MODULE=off GOPATH=/usr/share/gocode go build -o "$work/go_redis" "$here/sentinel/go_redis.go" ||
  fail "go-redis does not compile"

start_client() { # NAME
  local programs=$here/sentinel command
  case $1 in
    redis_py) command=(/usr/bin/python3 "$programs/redis_py.py") ;;
    go_redis) command=("$work/go_redis") ;;
    redis_rb) command=(ruby "$programs/redis_rb.rb") ;;
    predis) command=(php "$programs/predis.php") ;;
    *) command=(node "$programs/node.js" "$1") ;;
  esac
  start_on 4 "$1" env KEY="$1" "${command[@]}"
}

# These use the function `gateway N COMMAND...` of the trial.
has_grown() { (($(gateway "$1" get "$2") > $3)); } # GATEWAY KEY COUNT
all_continue() { # GATEWAY WHEN CLIENT...
  local client count
  for client in "${@:3}"; do
    count=$(gateway "$1" get "$client")
    # A write that was under way may still have arrived.
    until_ok "$client does not count $2" has_grown "$1" "$client" $((${count:-0} + 5))
  done
}
# In the end only gateway 1 runs, and before that only gateway 3. So every client has moved.
kill_in_turn() { # CLIENT...
  local client number
  for number in 1 2 3; do
    start_gateway $number
    await gateway $number ping
  done
  for client; do start_client "$client"; done
  all_continue 3 "at its start" "$@"
  for number in 1 2; do
    stop -KILL "gateway-$number" 2>/dev/null
    all_continue 3 "without gateway $number" "$@"
  done
  start_gateway 1
  await gateway 1 ping
  stop -KILL gateway-3 2>/dev/null
  all_continue 1 "at a gateway that has returned" "$@"
  stop "${!pids[@]}" 2>/dev/null
  echo "ok      $*"
}

echo "On loopback:"
start_on 4 dev whale dev --redis-port 0 --dir "$work/dev"
start_gateway() { start_on 4 "gateway-$1" whale redis --port "638$1"; }
gateway() { on 4 redis-cli -e -p "638$1" "${@:2}"; }
await on 4 whale put greeting hello
SENTINELS=127.0.0.1:6381,127.0.0.1:6382,127.0.0.1:6383 \
  kill_in_turn redis_py ioredis node_redis node_redis_resp3 go_redis redis_rb predis

echo "On three hosts:"
"$deploy/make_access.sh" "$work/access" host1 host2 host3 >/dev/null || fail "no certificates"
CA=$work/access/ca.pem TOKEN=$(<"$work/access/read-write.token")
export CA TOKEN WHALE_SHARDS=$SHARDS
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
