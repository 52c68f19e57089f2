#!/usr/bin/env bash
# The commands of docs/deploy.md for a cluster that survives the loss of any host, word for
# word: etcd, a coordinator and a server on each of three hosts. Each host in turn
# is cut off without a word, the one with the leading coordinator too. Clients on a
# fourth host write meanwhile. Without WHALE_FULL_TESTS=1, only host 1 is cut off.
# Needs root, to make network namespaces, and etcd; exits with 77 otherwise.
#
#   any_host_test.sh WHALE
coordinators=host1:7400,host2:7400,host3:7400
command -v etcd >/dev/null || { echo "skipped: needs etcd"; exit 77; }
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"
export WHALE_DOMAIN=shm  # the disk does not matter here

# shellcheck disable=SC2016
mapfile -t commands < <(sed -n 's/^    host\$n\$ //p' "$readme")
[[ ${#commands[@]} -eq 3 ]] || fail "docs/deploy.md has other commands"
for command in "${commands[@]}"; do
  for host in 1 2 3; do start_line "$host" "${command//\$n/$host}"; done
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
for host in "${victims[@]}"; do
  [[ $(client get "key-$host") == "without $host" ]] || fail "a write is lost"
done
echo "passed"
