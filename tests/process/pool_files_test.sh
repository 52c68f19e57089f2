#!/usr/bin/env bash
# What a server does when its pool file is moved or deleted while it runs, and
# when it restarts with flags that its pool cannot follow.
#
#   pool_files_test.sh WHALE
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"
export WHALE_TIMEOUT=50s WHALE_COORDINATOR=127.0.0.1:$port

serve() { start_server 1 --fabric tcp --fabric-listen 127.0.0.1:0 "$@"; }

start_coordinator --replicas 1 --mirrors 0
serve --shards 1 --pool-bytes 80MiB
await "$whale" put key before

mv "$work/server-1/pool" "$work/server-1/elsewhere"
await grep -q 'no longer at its path.*/server-1/elsewhere' "$work/server-1.log"
expect "a moved pool still serves" 0 '' "$whale" put key moved

rm "$work/server-1/elsewhere"
await has_ended server-1
reap server-1
expect "a deleted pool ends its server" 0 '^2 .*was deleted while the server ran' \
  echo "$? $(tail -n 1 "$work/server-1.log")"

serve --pool-bytes 72MiB --ring-slots 64 --workers 2 --segment-bytes 8MiB
await grep -q serving "$work/server-1.log"
expect "the only replica has lost nothing" 0 '^moved$' "$whale" get key
expect "flags that the pool cannot follow" 0 '^--workers --pool-bytes --ring-slots$' \
  echo "$(grep 'is ignored' "$work/server-1.log" | grep -oE -- '--[a-z-]+ [^ ]+ is' | cut -d ' ' -f 1 | xargs)"

stop server-1
expect "a member's pool with another id" 2 'pool of server 1, not of server 2; check --id and --dir$' \
  "$whale" serve --id 2 --dir "$work/server-1"
new_server=("$whale" serve --id 4 --dir "$work/server-4" --fabric tcp --http-port $((port + 13)))
expect "a port in use" 2 "$port.*--fabric-listen" "${new_server[@]}" --fabric-listen "$WHALE_CLUSTER"
expect "an HTTP port in use" 2 "$port" "${new_server[@]}" --fabric-listen 127.0.0.1:0 --http-port "$port"
expect "no TLS" 2 'give --tls-ca' "${new_server[@]}" --coordinator host.invalid:1
expect "a refused start leaves no pool" 1 '' test -e "$work/server-4/pool"
stop coordinator
start_server 3 --shards 1 --pool-bytes 80MiB --domain shm
await grep serving "$work/server-3.log"
stop server-3
mv "$work/server-3/pool" "$work/linked"
ln -s "$work/linked" "$work/server-3/pool"
expect "a linked pool that never joined" 2 'never held a shard' "$whale" serve --id 2 --dir "$work/server-3"
finish
