#!/usr/bin/env bash
# What a server does when its pool file is moved or deleted while it runs, and
# when it restarts with flags that its pool cannot follow.
#
#   pool_files_test.sh WHALE
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"
port=$("$(dirname "$0")/../reserve_ports.py" $$) || exit
export WHALE_CLUSTER=127.0.0.1:$port WHALE_COORDINATOR=127.0.0.1:$port WHALE_TIMEOUT=50s
coordinator=
server=

cleanup() {
  trap - EXIT
  # shellcheck disable=SC2086  # either may be empty
  kill -KILL $server $coordinator 2>/dev/null
  wait 2>/dev/null
  rm -rf "$work"
}
start() { # ARGUMENT...
  "$whale" serve --id 1 --dir "$work/1" --fabric tcp --fabric-listen 127.0.0.1:0 \
    --http-port $((port + 10)) "$@" >"$work/log" 2>&1 &
  server=$!
}
has_ended() { ! kill -0 "$server"; }

"$whale" coordinator --store "file:$work/coordinator" --port "$port" --replicas 1 --mirrors 0 \
  --http-port $((port + 8)) --lease "$LONG_LEASE" >"$work/log-coordinator" 2>&1 &
coordinator=$!
start --shards 1 --pool-bytes 80MiB
await "$whale" put key before

mv "$work/1/pool" "$work/1/elsewhere"
await grep -q 'no longer at its path.*/1/elsewhere' "$work/log"
expect "a moved pool still serves" 0 '' "$whale" put key moved

rm "$work/1/elsewhere"
await has_ended
wait "$server"
expect "a deleted pool ends its server" 0 '^2 .*was deleted while the server ran' \
  echo "$? $(tail -n 1 "$work/log")"

start --pool-bytes 72MiB --ring-slots 64 --workers 2 --segment-bytes 8MiB
await grep -q serving "$work/log"
expect "the only replica has lost nothing" 0 '^moved$' "$whale" get key
expect "flags that the pool cannot follow" 0 '^--workers --pool-bytes --ring-slots$' \
  echo "$(grep 'is ignored' "$work/log" | grep -oE -- '--[a-z-]+ [^ ]+ is' | cut -d ' ' -f 1 | xargs)"
finish
