#!/usr/bin/env bash
# A cluster with the fabric verbs, on the mock of libibverbs: small and large
# values, the rights of clients, pinned memory, a device that fails, and what
# whale doctor says of each kind of device.
#
#   mock_verbs_test.sh WHALE MOCK_LIBRARY IN_PLACE_WRITER
#
# With WHALE_OLDER, that program is server 2 and a second client.
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"
if [[ $# -lt 2 ]]; then
  echo "skipped: needs a build with libibverbs and without a sanitizer"
  exit 77
fi
[[ $(uname -m) == x86_64 ]] || { echo "skipped: servers on verbs are refused on arm64"; exit 77; }
export MOCK_VERBS_DIR=$work
on_mock=(env "LD_PRELOAD=$2")
older=${WHALE_OLDER:-$whale}
export MOCK_VERBS=grh,pkeys,nosrq,late-flush

serve() { # SERVER PROGRAM
  local prefix=("${on_mock[@]}")
  whale=$2 start_server "$1" --zone "zone-$1" --shards 1 --pool-bytes 80MiB --fabric verbs \
    --fabric-listen 127.0.0.1:0
}
holders_are() { # JSON
  "$whale" status --json | jq -e --argjson wanted "$1" '.shards[0] |
    .active and ([.replicas[] | select(.state == "active") | .server] | sort) == $wanted'
}
# Prints the bytes of the regions above 1 MiB that a server has registered now.
# The smaller ones belong to connections.
pinned_bytes() { # SERVER
  awk -v pid="${pids[server-$1]}" '$1 != pid { next }
    $2 == "register" { bytes[$3] = substr($5, 7) + 0 }
    $2 == "deregister" { delete bytes[$3] }
    END { for (key in bytes) if (bytes[key] > 1048576) sum += bytes[key]; print sum }' "$work/log"
}
pins() { [[ $(pinned_bytes "$1") == "$2" ]]; }
# For each protection domain of a server with queue pairs that give no rights,
# prints whether a region there has remote rights (bits 2, 4 and 8).
rights_of_clients() { # SERVER
  awk -v pid="${pids[server-$1]}" '$1 != pid { next }
    $2 == "connect" && $4 == "access=0" { clients[$3] }
    $2 == "register" && substr($6, 8) % 16 > 1 { remote[$4] }
    END { for (domain in clients) print (domain in remote ? "reachable" : "isolated") }' "$work/log"
}
round_trip() { # WRITER READER KEY
  expect_sh "put $3" 0 . "${on_mock[*]} $1 put $3 - --timeout 50s <$work/$3"
  expect_sh "get $3" 0 '^same$' "${on_mock[*]} $2 get $3 --timeout 50s | cmp - $work/$3 && echo same"
}

start_coordinator --shards 1
serve 1 "$whale"
serve 2 "$older"
serve 3 "$whale"
await holders_are '[1,2,3]'
echo small >"$work/small"
head -c 3000000 /dev/urandom >"$work/large"
for key in small large; do
  round_trip "$whale" "$older" $key
  [[ -z ${WHALE_OLDER-} ]] || round_trip "$older" "$whale" $key
done
[[ -n ${WHALE_OLDER-} ]] ||
  expect "values in pieces" 0 '^OK$' "${on_mock[@]}" "$3" "$WHALE_CLUSTER"
for workload in c e; do
  [[ -z ${WHALE_OLDER-} ]] || break # it may have no scans
  expect "bundles and scans: $workload" 0 operations "${on_mock[@]}" "$whale" bench ycsb --quiet \
    --json-only --workload $workload --records 100 --operations 200 --threads 1 --pipeline 16 \
    --warmup 0s -p dataintegrity=true --timeout 50s
done
expect "clients have no rights" 0 '^isolated$' echo "$(rights_of_clients 1)"

await "$whale" admin add-server 4
serve 4 "$whale"
await grep -q serving "$work/server-4.log"
with_shard=$(pinned_bytes 1)
without_shard=$(pinned_bytes 4)
expect "a shard that is not held pins nothing" 0 '' test "$without_shard" -lt "$with_shard"
await "$whale" admin move-shard 0 1 4
await holders_are '[2,3,4]'
await pins 4 "$with_shard"
await pins 1 "$without_shard"
round_trip "$whale" "$older" large

touch "$work/fatal-${pids[server-3]}"
await has_ended server-3
reap server-3
expect "a server ends with its device" 0 '^2 .*RDMA device has failed' echo "$? $(tail -n 1 "$work/server-3.log")"
round_trip "$whale" "$older" small

doctor() { # PROFILE
  MOCK_VERBS=$1 env -u WHALE_CLUSTER "${on_mock[@]}" "$whale" doctor --fabric verbs --pool-bytes 1MiB \
    --dir "$work" 2>&1 | grep 'mock0'
}
expect "doctor tries the device" 0 'ok .*SEND, WRITE and READ works' echo "$(doctor grh,nosrq)"
expect "doctor names a driver that gets a request wrong" 0 'cannot WRITE inline data.*the driver of mock0' \
  echo "$(doctor mana | paste -s)"
expect "doctor names iWARP" 0 'PROBLEM .*iWARP' echo "$(doctor iwarp)"
expect "doctor finds an address that is not resolved" 0 'PROBLEM .*cannot connect to itself' \
  echo "$(doctor unreachable)"
finish
