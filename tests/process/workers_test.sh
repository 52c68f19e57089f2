#!/usr/bin/env bash
# Three hosts with two servers each, from one command per host: who holds what, one
# port for the metrics of a host, processors, the death of one server, a split, the end
# and the return of a host, and what is refused.
#
#   workers_test.sh WHALE
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"
export WHALE_COORDINATOR=$WHALE_CLUSTER WHALE_FABRIC=tcp port
shards=6

serve() { # HOST ARGUMENTS...
  start_server "$1" --zone "host-$1" --domain shm \
    --fabric-listen 127.0.0.1:$((port + 16 + 3 * $1)) "${@:2}"
}
get() { # HOST PATH
  exec 3<>"/dev/tcp/127.0.0.1/$((port + 9 + $1))"
  printf 'GET %s HTTP/1.0\r\n\r\n' "$2" >&3
  cat <&3
}
process_of() { # SERVER
  sed -n "s/.*server started server=$1 pid=\([0-9]*\).*/\1/p" "$work/server-${1:0:1}.log" |
    tail -n 1
}
# The processors to which a thread of the server is bound.
bound_to() { # SERVER
  cat "/proc/$(process_of "$1")"/task/*/status |
    sed -n 's/^Cpus_allowed_list:\t\([0-9]*\)$/\1/p' | sort -u
}
is_whole() {
  "$whale" status --json | jq -e '[.shards[] |
    select(.active and (.replicas | length) == 3)] | length == '$shards
}
explain_failure() { "$whale" status; }
export -f get

expect "the id of a host" 2 'the number of the host, from 1 to 99' \
  "$whale" serve --id 100 --dir "$work/100" --workers 2
expect "no such worker" 2 'none of --workers 2' \
  "$whale" serve --id 1 --dir "$work/1" --workers 2 --worker 3

start_coordinator
for host in 1 2 3; do serve $host --workers 2 --pool-bytes 320MiB; done
await is_whole
expect "a write" 0 . "$whale" put key value

eventually "each server is primary of one shard" 0 '^\[101,102,201,202,301,302\]$' \
  "$whale status --json | jq -c '[.shards[].replicas[0].server] | sort'"
eventually "each shard is on three hosts" 0 '^true$' "$whale status --json |
  jq '[.shards[].replicas | map(.server / 100 | floor) | unique | length == 3] | all'"
eventually "one port for both servers" 0 '^2 2 1$' "get 1 /metrics >$work/metrics
  echo \$(grep -c '^whale_server_up{server=\"10[12]\"} 1' $work/metrics) \
    \$(grep -c '^whale_connections{server=\"10[12]\"}' $work/metrics) \
    \$(grep -c '^# TYPE whale_connections ' $work/metrics)"
eventually "both are ready" 0 '^ok' "get 1 /readyz | tail -n 1"
if [[ $(nproc) -gt 1 ]]; then
  expect "each worker has a processor" 0 '^1 1 2$' echo \
    "$(bound_to 101 | wc -l) $(bound_to 102 | wc -l)" \
    "$({ bound_to 101; bound_to 102; } | sort -u | wc -l)"
fi

# One server dies. The other goes on, and the first comes back.
first=$(process_of 101) second=$(process_of 102)
kill -KILL "$second"
until [[ $(process_of 102) != "$second" ]]; do sleep 0.05; done
eventually "it is ready again" 0 '^ok' "get 1 /readyz | tail -n 1"
await is_whole
expect "the other server lives" 0 "^$first\$" echo "$(process_of 101)"
expect "it is said" 0 'server 102 ended \(signal 9 \(Killed\)\); it is started again' \
  cat "$work/server-1.log"

expect "a second process for the host" 2 'another process with server id 10[12]' \
  "$whale" serve --id 1 --dir "$work/other" --zone host-1 --workers 2 \
  --pool-bytes 256MiB --http-port $((port + 13)) --fabric-listen 127.0.0.1:0

expect "keys for all shards" 0 . "$whale" bench ycsb --records 1000 --phase load --quiet
shards=7
expect "a split" 0 . "$whale" admin split --shards $shards --wait --interval 50ms
await is_whole
eventually "the child is on three hosts, too" 0 '^3$' "$whale status --json |
  jq '.shards[6].replicas | map(.server / 100 | floor) | unique | length'"

# The host stops in order, and returns with what it had.
kill -TERM "${pids[server-1]}"
expect_sh "the host ends well" 0 '^0$' "tail --pid=${pids[server-1]} -f /dev/null; echo 0"
reap server-1
expect "its exit code" 0 '^0$' echo $?
expect "no server is left" 1 '' kill -0 "$(process_of 101)"
serve 1 --workers 3 --pool-bytes 352MiB
# The status is healthy as long as the leases of the stopped servers last.
eventually "the host is ready again" 0 '^ok' "get 1 /readyz | tail -n 1"
await is_whole
expect "another number of workers" 0 'workers 3 is ignored.*made with --workers 2' cat "$work/server-1.log"
expect "both pools have grown" 0 '^2$' grep -c 'the pool has grown' "$work/server-1.log"
expect "the replicas are the same" 0 . "$whale" bench ycsb --records 1000 --phase run \
  --operations 5000 --pipeline 8 --quiet --verify
expect "the value is there" 0 value "$whale" get key

finish
