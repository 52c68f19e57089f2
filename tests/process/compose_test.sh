#!/usr/bin/env bash
# The containers of deploy/compose.yaml, with its very commands: each in a network
# namespace of its own, where names are those of the services. One is stopped in
# order and comes back.
# Needs root, to make network namespaces; exits with 77 otherwise.
#
#   compose_test.sh WHALE
coordinators=coordinator:7400
lease=10s
# shellcheck disable=SC2034
names=(- coordinator server-1 server-2 server-3)
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"

"$(dirname "$0")/containers.py" "$deploy/compose.yaml" "$work" || fail "no commands"
for host in 1 2 3 4; do start_on $host "${names[host]}" "$work/run/${names[host]}"; done
until_ok "the cluster does not start" client put greeting hello
until_ok "not all servers are members" has_members 3

stop server-2 || fail "server 2 does not end well"
until_ok "the cluster needs server 2" has_members 2
start_on 3 server-2 "$work/run/server-2"
until_ok "server 2 does not come back" has_members 3
[[ $(client get greeting) == hello ]] || fail "the value is lost"
echo "passed"
