#!/usr/bin/env bash
# Ways out, as an operator takes them: the configuration store is an old copy or
# lost, or all pools are.
#
#   recover_test.sh WHALE
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"
# No process may use a proxy. Nothing listens on this port.
export http_proxy=http://127.0.0.1:$((port + 8)) no_proxy=

coordinator() { start_coordinator --when-full evict; }
serve() { # ID...
  local id
  for id; do
    start_server "$id" --zone "z$id" --shards 2 --pool-bytes 160MiB --domain shm
  done
}
await_status() { # NAME REGEX: until the status says so
  expect_sh "$1" 0 "$2" "until $whale status | grep -E -- '$2'; do sleep 0.1; done"
}
whole() { expect "$1" 0 'in sync' "$whale" status --wait-whole --interval 100ms; }

coordinator
serve 1 2 3
whole "a new cluster"
expect "a put" 0 '' "$whale" put key first
expect "a store that fits" 2 'nothing is to be recovered' "$whale" admin recover
cp -a "$work/store" "$work/copy"
expect "a policy for one shard" 0 'policy' "$whale" admin set-policy --mirrors 2 --shards 1
expect "a flag for all shards" 0 'policy' "$whale" admin set-policy --window-bytes 32MiB
whole "the new policy"
policies="$whale status --json | jq -c '[.shards[].policy | .mirrors, .evicts]'"
expect_sh "only the given field changes" 0 '^\[1,true,2,true\]$' "$policies"

stop coordinator
rm -r "$work/store"
mv "$work/copy" "$work/store"
coordinator
await_status "an old store" 'older than the cluster.*whale admin recover'
expect "a look at the pools" 0 'Nothing was changed' "$whale" admin recover
expect "its recovery" 0 'store is rebuilt' "$whale" admin recover --confirm
whole "the recovered cluster"
expect "the value" 0 '^first$' "$whale" get key
expect_sh "the policy, without eviction" 0 '^\[1,false,2,false\]$' "$policies"
expect "another put" 0 '' "$whale" put key second

stop coordinator server-{1,2,3}
rm -r "$work/store"
coordinator
serve 1 2
await_status "a lost store" '^2 +alive'
await_status "a lost store" '^1 +alive'
expect "a server is absent" 2 'server 3 is not there.*--accept-loss' \
  "$whale" admin recover --confirm
serve 3
await_status "the last server" '^3 +alive'
expect "recovery from the pools alone" 0 '"stored":true' \
  "$whale" admin recover --confirm --json
whole "the rebuilt cluster"
expect "the newer value" 0 '^second$' "$whale" get key
expect "the server's log" 0 'as without a coordinator' cat "$work"/server-1*.log
expect "the coordinator's log" 0 'store is empty' cat "$work"/coordinator*.log

stop server-{1,2,3}
rm -r "$work"/server-[123]
serve 1 2 3
await_status "lost pools" 'whale admin declare-lost 0,1. shows'
expect "a look at the shards" 0 'Nothing was changed' "$whale" admin declare-lost all
expect "declared lost" 0 'shard 1 is declared lost' "$whale" admin declare-lost all --confirm
whole "the empty cluster"
expect "no value" 1 '' "$whale" get key
expect "a put into the empty shard" 0 '' "$whale" put key third
expect "its value" 0 '^third$' "$whale" get key

finish
