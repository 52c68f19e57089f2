#!/usr/bin/env bash
# The containers of deploy/compose.yaml, with its very commands: each in a network
# namespace of its own, where names are those of the services. A new cluster requires
# tokens. One that was formed without them keeps serving, until its operator requires them.
# Needs root, to make network namespaces; exits with 77 otherwise.
#
#   compose_test.sh WHALE
coordinators=coordinator:7400
lease=10s
# shellcheck disable=SC2034
names=(- coordinator server-1 server-2 server-3)
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"
access=$work/data/coordinator/access

up() { start_on "$1" "${names[$1]}" "$work/run/${names[$1]}"; } # HOST
restart() { # HOST
  stop "${names[$1]}" || fail "${names[$1]} does not end well"
  up "$1"
}
in_coordinator() { WHALE_TIMEOUT=60s on 1 "$work/run/coordinator.exec" whale "$@"; }
check_tokens_are_required() {
  until_ok "a caller without a token is not refused" is_refused "token is needed" put greeting other
  is_refused "needs the role admin" admin balance --token-file "$access/read-write.token" ||
    fail "an application may administer the cluster"
  until_ok "an application cannot write" client put other value --token-file "$access/read-write.token"
  until_ok "the operator cannot administer" in_coordinator admin balance
  [[ $(in_coordinator get greeting) == hello ]] || fail "the value is lost"
}
is_refused() { [[ $(client "${@:2}" 2>&1) == *"$1"* ]]; } # WHY ARGUMENTS...

"$(dirname "$0")/containers.py" "$deploy/compose.yaml" "$work" || fail "no commands"
mkdir "$access.new" # as an interrupted first start leaves it
echo "admin half" >"$access.new/tokens"
up 1
await test -e "$access"
for host in 2 3 4; do up $host; done
until_ok "the cluster does not start" in_coordinator put greeting hello
export WHALE_TOKEN_FILE=$access/read-only.token
until_ok "not all servers are members" has_members 3
stop server-2 || fail "server 2 does not end well"
until_ok "the cluster needs server 2" has_members 2
up 3
until_ok "server 2 does not come back" has_members 3
unset WHALE_TOKEN_FILE
tokens=$(<"$access/tokens")
restart 1
check_tokens_are_required
[[ $(<"$access/tokens") == "$tokens" ]] || fail "a restart has changed the tokens"

stop -KILL "${names[@]:1}" 2>/dev/null
rm -r "$work"/data/*/*
# The containers of 0.20.0.
start_on 1 coordinator whale coordinator --store "file:$work/data/coordinator" --host 0.0.0.0 \
  --allow-plaintext
for id in 1 2 3; do
  start_on $((id + 1)) server-$id whale serve --id $id --dir "$work/data/server-$id" \
    --fabric-advertise server-$id --coordinator $coordinators --allow-plaintext
done
until_ok "the cluster without tokens does not start" client put greeting hello
for host in 1 2 3 4; do
  restart $host
  until_ok "${names[host]} is not upgraded" in_coordinator status --wait-whole --max-wait 5s
  until_ok "a program without a token is cut off" client put "after-$host" value
done
restart 1
until_ok "a second start cuts off a program without a token" client put again value
rm "$access/not-required"
restart 1
check_tokens_are_required
until_ok "not all servers are members with tokens" in_coordinator status --wait-whole --max-wait 5s
echo "passed"
