#!/usr/bin/env bash
# The pods of deploy/kubernetes/whale.yaml, with its very commands, configuration and
# probes, and with certificates and tokens made as its first lines say. Each node is a
# network namespace with a server, a coordinator and etcd. A whole node fails.
# Needs root, to make network namespaces, and etcd; exits with 77 otherwise.
#
#   kubernetes_test.sh WHALE
coordinators="whale-coordinator-1.whale-coordinator:7400"
command -v etcd >/dev/null || { echo "skipped: needs etcd"; exit 77; }
names=(-)
for node in 1 2 3; do
  names+=("whale-$node.whale whale-coordinator-$node.whale-coordinator")
done
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"
manifest=$deploy/kubernetes/whale.yaml

access=$(sed -n 's/^# *deploy\/make_access.sh access //p' "$manifest")
eval "\"$deploy/make_access.sh\" \"$work/whale-access\" $access" || fail "no certificates"
"$(dirname "$0")/containers.py" "$manifest" "$work" || fail "no commands"
export WHALE_CONFIG=$work/config/whale.toml
client() { WHALE_TIMEOUT=$(client_timeout) on 4 whale "$@"; }
is_ready() { # POD NODE
  local probe
  read -ra probe <"$work/ready/$1"
  on "$2" curl --silent --fail "http://10.89.0.$2:${probe[0]}${probe[1]}"
}

for node in 1 2 3; do
  for container in coordinator-$node.etcd coordinator-$node.coordinator $node.server; do
    start_on $node "$container" "$work/run/whale-$container"
  done
done
for node in 1 2 3; do
  until_ok "pod whale-$node is not ready" is_ready whale-$node $node
done
client put greeting hello >/dev/null || fail "no write"
unplug 1
until_ok "node 1 is still needed" has_members 2
until_ok "no write without node 1" client put key value
plug_in 1
until_ok "node 1 does not come back" has_members 3
[[ $(client get greeting) == hello ]] || fail "the value is lost"
WHALE_TOKEN_FILE=$work/none client get greeting >/dev/null 2>&1 &&
  fail "a client without a token is served"
echo "passed"
