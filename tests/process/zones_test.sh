#!/usr/bin/env bash
# Zones as an operator sees them: servers of one machine share a zone unless told
# otherwise, status and metrics say which shards that endangers, and a server in
# another zone takes a replica of each of them.
#
#   zones_test.sh WHALE
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"

serve() { start_server "$@" --shards 3 --pool-bytes 256MiB --domain shm; } # ID ARGUMENTS...
# What the coordinator's metrics say of shards whose replicas share a zone.
sharing() {
  exec 3<>"/dev/tcp/127.0.0.1/$((port + 9))"
  printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3
  grep '^whale_coordinator_shards_sharing_zone' <&3
}
export port
export -f sharing

expect "a zone with a blank" 2 'is not a zone; write' \
  "$whale" serve --id 1 --dir "$work/1" --zone "rack 1"

start_coordinator
serve 1
serve 2
serve 3 --zone rack-3
eventually "the cluster starts" 0 '' "$whale put key value"
eventually "two servers of this machine" 0 \
  'shards 0, 1, 2: servers 1, 2 are in one zone.*add a server in another zone' \
  "$whale status"
eventually "the metric of shards in danger" 0 ' 3$' sharing

expect "another server" 0 'may join' "$whale" admin add-server 4
serve 4 --zone rack-4
expect "its shards" 0 'done' "$whale" admin add-server 4 --wait --interval 50ms
eventually "three zones for each shard" 0 '^true$' "$whale status --json | jq '
  (.servers | map({key: (.server | tostring), value: .zone}) | from_entries)
    as \$zones | [.shards[] |
      ([.replicas[].server | \$zones[tostring]] | unique | length) == 3 and
      .shared_zones == []] | all and length == 3'"
eventually "no shard in danger" 0 ' 0$' sharing
eventually "no warning" 1 '' "$whale status | grep warning"

free=$("$whale" status --json |
  jq '.shards[0].placed as $placed | [1, 2] - $placed | .[0]')
expect "a move into the zone of another replica" 2 \
  "which also holds shard 0.*the better place is server 3" \
  "$whale" admin move-shard 0 3 "$free"
expect "balance" 0 'spread over all zones' "$whale" admin balance --wait

finish
