#!/usr/bin/env bash
# "From one host to three" of docs/configuration.md, word for word. Then each host in turn is cut
# off. Without WHALE_FULL_TESTS=1, only host 1 is, which had the only copy and the store.
# Needs root, to make network namespaces, and etcd; exits with 77 otherwise.
#
#   one_to_three_test.sh WHALE
coordinators=host1:7400
hash etcd 2>/dev/null || { echo "skipped: needs etcd"; exit 77; }
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"
export WHALE_DOMAIN=shm  # the disk does not matter here

mapfile -t steps < <(sed -n '/^## From one host to three/,/^## /s/^    host1[$] //p' "$readme")
mapfile -t of_each_host < <(sed -n 's/^    host[$]n[$] //p' "$readme")
[[ ${#steps[@]} -eq 7 && ${#of_each_host[@]} -eq 3 ]] || fail "the manual has other commands"

type_in() { # COMMAND
  WHALE_TIMEOUT=100s on 1 timeout 120 sh -c "${1//\/srv\/cluster/$work/1}" || fail "$1"
}
start_everywhere() { # COMMAND
  for host in 1 2 3; do WHALE_MACHINE=host$host start_line $host "${1//\$n/$host}"; done
}

for step in "${steps[@]:0:2}"; do WHALE_MACHINE=host1 start_line 1 "$step"; done
until_ok "the cluster does not start" client put greeting "hello, whale"
for step in "${steps[@]:2:3}"; do type_in "$step"; done

start_everywhere "${of_each_host[0]}"
stop -TERM whale-{coordinator,serve}-1
type_in "${steps[5]}"
for step in "${of_each_host[@]:1}"; do start_everywhere "$step"; done
type_in "${steps[6]}"

coordinators=host1:7400,host2:7400,host3:7400
for host in "${victims[@]}"; do
  until_ok "a lost host would not be survived" client status --check-host-loss
  unplug "$host"
  until_ok "no write without host $host" client put key "without $host"
  [[ $(client get greeting) == "hello, whale" ]] || fail "the first write is lost"
  plug_in "$host"
  [[ $host == "${victims[-1]}" ]] || until_ok "host $host does not come back" has_members 3
done
echo "passed"
