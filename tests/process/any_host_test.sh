#!/usr/bin/env bash
# The commands of docs/configuration.md for a cluster that survives the loss of any host, word for
# word: etcd, a coordinator and a server on each of three hosts. Each host in turn
# is cut off without a word, the one with the leading coordinator too. Clients on a
# fourth host write meanwhile. Without WHALE_FULL_TESTS=1, only host 1 is cut off.
# Then host 3 loses all its data, and is replaced as that page says.
# Needs root, to make network namespaces, and etcd; exits with 77 otherwise.
#
#   any_host_test.sh WHALE
coordinators=host1:7400,host2:7400,host3:7400
hash etcd etcdctl 2>/dev/null || { echo "skipped: needs etcd and etcdctl"; exit 77; }
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"
export WHALE_DOMAIN=shm  # the disk does not matter here

# shellcheck disable=SC2016
mapfile -t commands < <(sed -n 's/^    host\$n\$ //p' "$readme")
[[ ${#commands[@]} -eq 3 ]] || fail "docs/configuration.md has other commands"
run_step() { WHALE_MACHINE=host$1 start_line "$1" "${2//\$n/$1}"; } # HOST COMMAND
status_says() { client status | grep "$1"; }
for host in 1 2 3; do
  for command in "${commands[@]}"; do run_step $host "$command"; done
done
until_ok "the cluster does not start" client put greeting "hello, whale"
until_ok "not all servers are members" has_members 3

for host in "${victims[@]}"; do
  unplug "$host"
  until_ok "host $host is still needed" has_members 2
  until_ok "no write without host $host" client put "key-$host" "without $host"
  plug_in "$host"
  until_ok "host $host does not come back" has_members 3
done

until_ok "a lost host would not be survived" client status --check-host-loss
stop -KILL etcd-name-3 whale-{coordinator,serve}-3 2>/dev/null
rm -r "${work:?}"/3/*
until_ok "no warning of the coordinator" status_says "warning: the coordinator at host3:7400 is gone"
# Its server and coordinator alone do not make up for it.
for command in "${commands[@]:1}"; do run_step 3 "$command"; done
until_ok "the server is not refilled" has_members 3
until_ok "no warning of etcd" status_says "warning: the etcd member host3 at host3 is down"
client status --check-host-loss
[[ $? -eq 1 ]] || fail "the check passes without a member of etcd"
old=$(on 1 etcdctl member list | grep host3 | cut -d, -f1)
mapfile -t steps < <(sed -n "s/ID_OF_HOST3/$old/;s/^ *host1[$] etcdctl member //p" "$readme")
[[ ${#steps[@]} -eq 3 ]] || fail "docs/configuration.md has other commands"
for step in "${steps[@]}"; do
  # shellcheck disable=SC2086
  until_ok "etcdctl member $step" on 1 etcdctl member $step
done
run_step 3 "${commands[0]} --initial-cluster-state existing"
until_ok "the new host does not count" client status --check-host-loss
for host in "${victims[@]}"; do
  [[ $(client get "key-$host") == "without $host" ]] || fail "a write is lost"
done
echo "passed"
