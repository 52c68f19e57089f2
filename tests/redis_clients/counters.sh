# shellcheck shell=bash
# The programs in sentinel/. Each increments the key $KEY for ever, and prints each reply on a
# line. $SENTINELS has the addresses, and $CA and $TOKEN are set for TLS.
#
# Sourced after support/cluster.sh.
counters=$(dirname "$(realpath "${BASH_SOURCE[0]}")")/sentinel
# shellcheck disable=SC2034
readonly counters COUNTERS=(redis_py ioredis node_redis node_redis_resp3 go_redis redis_rb predis)
export NODE_PATH=$counters/../../../build/redis_clients/sentinel/node_modules

build_counters() {
  "$counters/../lint.sh" "$counters"/*.{go,php,rb} || fail "a client fails its language's check"
  [[ -d $NODE_PATH/redis && -d $NODE_PATH/ioredis ]] ||
    npm install --silent --no-audit --no-fund --prefix "${NODE_PATH%/*}" redis@6 ioredis@6 ||
    fail "npm cannot install the clients"
  GO111MODULE=off GOPATH=/usr/share/gocode go build -o "${work:?}/go_redis" "$counters/go_redis.go" ||
    fail "go-redis does not compile"
}

# Any other name is that of a program in $PATH.
start_counter() { # NAME STARTER...
  local command
  case $1 in
    redis_py) command=(/usr/bin/python3 "$counters/redis_py.py") ;;
    go_redis) command=("$work/go_redis") ;;
    redis_rb) command=(ruby "$counters/redis_rb.rb") ;;
    predis) command=(php "$counters/predis.php") ;;
    ioredis | node_redis | node_redis_resp3) command=(node "$counters/node.js" "$1") ;;
    *) command=("$1") ;;
  esac
  "${@:2}" "$1" env KEY="$1" "${command[@]}"
}

# From its output, since a GET from the same IP would be a reason for Sentinel to move it.
count_of() { awk '/^[0-9]+$/ { n = $1 } END { print n + 0 }' "${logs:?}/$1.log"; } # CLIENT
has_grown() { (($(count_of "$1") > $2)); } # CLIENT COUNT
all_continue() { # WHEN CLIENT...
  local client
  local -A counts
  for client in "${@:2}"; do counts[$client]=$(count_of "$client"); done
  for client in "${@:2}"; do
    # Replies that were under way may still arrive.
    until_ok "$client does not count $1" has_grown "$client" $((counts[$client] + 30))
  done
}
