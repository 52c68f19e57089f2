#!/usr/bin/env bash
# Three hosts, each with etcd, a coordinator and a server, on a network that loses,
# delays and reorders packets. Hosts vanish, and connections work in one direction
# only. Two clients on a fourth host write and read meanwhile. In the end, all that
# they were told must be linearizable, and nothing that was acknowledged is lost.
# Needs root, to make network namespaces, /dev/net/tun and etcd; exits with 77
# otherwise.
#
#   bad_network_test.sh WHALE CLIENT_PROCESS CHECK_HISTORIES [ROUNDS]
client_process=$(realpath "$2")
check_histories=$(realpath "$3")
rounds=${4:-1}
coordinators=host1:7400,host2:7400,host3:7400
command -v etcd >/dev/null || { echo "skipped: needs etcd"; exit 77; }
[[ -w /dev/net/tun ]] || { echo "skipped: needs /dev/net/tun"; exit 77; }
network=bad
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"
export WHALE_DOMAIN=shm  # the disk does not matter here

# shellcheck disable=SC2016
mapfile -t commands < <(sed -n 's/^    host\$n\$ //p' "$readme")
[[ ${#commands[@]} -eq 3 ]] || fail "docs/configuration.md has other commands"
for command in "${commands[@]}"; do
  for host in 1 2 3; do start_line "$host" "${command//\$n/$host}"; done
done
until_ok "the cluster does not start" client put greeting "hello, whale"
until_ok "not all servers are members" has_members 3
tell_network "loss 0.5" "delay 0.2 0.5"

for number in 1 2; do
  start_on 4 "client-$number" "$client_process" --cluster "$coordinators" \
    --history "$work/history-$number" --client $number --seed $number \
    --operations 1000000 --keys 8 --rate 500 --timeout-ms 180000 \
    --final-replicas $((number == 1 ? 3 : 0))
done

among_servers() { # FROM: "cut" for all packets that a host sends to servers
  for host in 1 2 3; do [[ $host == "$1" ]] || echo "cut $1 $host"; done
}
# An exclusion may still be on its way when the network heals. So this waits until
# all servers have replicated writes in the same epochs for longer than a lease.
await_stable_epochs() { # WHAT
  local stable_epochs='' stable_since=0
  until_ok "$1" epochs_are_stable
}
epochs_are_stable() {
  local epochs
  epochs=$(client put key value --durability replicated >/dev/null && client status --json |
    jq -c 'select(.suspicions == [] and all(.shards[]; .active and (.replicas | length) == 3)) |
      [.shards[].epoch]')
  if [[ -z $epochs || $epochs != "$stable_epochs" ]]; then
    stable_epochs=$epochs stable_since=$SECONDS
  fi
  ((SECONDS - stable_since > 3))
}
for ((round = 1; round <= rounds; ++round)); do
  for host in "${victims[@]}"; do
    next=$((host % 3 + 1))
    # The host vanishes.
    mapfile -t cuts < <(for other in 1 2 3 4; do
      [[ $other == "$host" ]] || printf 'cut %d %d\ncut %d %d\n' \
        "$host" "$other" "$other" "$host"
    done)
    tell_network "${cuts[@]}"
    until_ok "host $host is still needed" has_members 2
    tell_network heal
    until_ok "host $host does not come back" has_members 3
    # Others hear the host, and it does not hear one of them.
    tell_network "cut $next $host"
    until_ok "no write while $host does not hear $next" client put key value
    tell_network heal
    await_stable_epochs "host $host or $next does not come back"
    # Nobody but clients hears the host, which hears everybody.
    mapfile -t cuts < <(among_servers "$host")
    tell_network "${cuts[@]}"
    until_ok "no write while no server hears $host" client put key value
    tell_network heal
    await_stable_epochs "host $host does not come back"
  done
done
tell_network "loss 0"
until_ok "not all servers are members in the end" has_members 3
# The clients are `unshare`, which became the program itself.
stop client-{1,2} || fail "a client failed"
"$check_histories" "$work"/history-* || fail "the histories are wrong"
echo "passed"
