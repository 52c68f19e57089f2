# shellcheck shell=bash
# Four hosts for tests: network namespaces on one switch. Each has its own boot id, and its own name on
# loopback, as on Debian. Sourced, with WHALE as $1 and the addresses of the
# coordinators in $coordinators. ${names[N]} has further names of host N, if any.
# With network=bad, packets go through bad_network.py instead of the switch.
# A test that loses no host sets a long $lease, with which lost hosts are not detected.
# Needs root; exits with 77 otherwise.
set -uo pipefail
whale=$(realpath "$1")
: "${coordinators:?}"
deploy=$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../deploy
readme=$deploy/../docs/configuration.md
as_host=$deploy/../tests/support/as_host.sh
# shellcheck disable=SC2034
readonly whale readme deploy as_host HOSTS=4
tag=whale-$$
readonly tag
: "${lease:=2s}"
# shellcheck source=tests/support/cluster.sh
source "$(dirname "${BASH_SOURCE[0]}")/../support/cluster.sh"
# The hosts that fail in turn.
victims=(1)
[[ ${WHALE_FULL_TESTS-} != 1 ]] || victims+=(2 3)
export PATH=${whale%/*}:$PATH WHALE_POOL_BYTES=256MiB WHALE_LEASE=$lease

after_cleanup() {
  for host in switch $(seq $HOSTS); do
    ip netns del "$tag-$host" 2>/dev/null
    rm -rf "/etc/netns/$tag-$host"
  done
}
explain_failure() { client status 2>&1 | head -n 40; }

on() { # HOST COMMAND...
  local host=$1
  shift
  "$as_host" "$tag-$host" "$@"
}

# An attempt that is repeated anyway ends sooner.
client_timeout() { if [[ " ${FUNCNAME[*]} " == *" until_ok "* ]]; then echo 5s; else echo 60s; fi; }

client() { # ARGUMENTS...
  WHALE_TIMEOUT=${WHALE_TIMEOUT:-$(client_timeout)} on 4 whale "$@" --cluster "$coordinators" --allow-plaintext
}

# Whether all shards have this many members that serve.
has_members() { # COUNT
  client status --json | jq -e '.shards | length > 0 and
    all(.active and (.replicas | length) == '"$1"')'
}

connect() { # HOST: to the switch
  on switch ip link add "port$1" type veth peer name eth0 netns "$tag-$1"
  on switch ip link set "port$1" master bridge up
  on "$1" ip address add "10.89.0.$1/24" dev eth0
  on "$1" ip link set eth0 up
}

ip netns add "$tag-switch" 2>/dev/null ||
  { echo "skipped: needs root, to make network namespaces"; exit 77; }
on switch ip link add bridge type bridge
on switch ip link set bridge up
for host in $(seq $HOSTS); do
  # `ip netns exec` puts this file in the place of /etc/hosts.
  mkdir -p "/etc/netns/$tag-$host" "$work/$host"
  { echo "127.0.0.1 localhost"
    echo "127.0.1.1 host$host"
    for other in $(seq $HOSTS); do echo "10.89.0.$other host$other"; done |
      grep -v "host$host"
    for other in $(seq $HOSTS); do echo "10.89.0.$other ${names[$other]-}"; done |
      grep ' .'
  } >"/etc/netns/$tag-$host/hosts"
  ip netns add "$tag-$host"
  on "$host" ip link set lo up
  [[ ${network-} == bad ]] || connect "$host"
done
if [[ ${network-} == bad ]]; then
  mkfifo "$work/network"
  "$(dirname "${BASH_SOURCE[0]}")/bad_network.py" \
    "$tag-"{1..4} <"$work/network" 2>"$work/network.log" &
  pids[network]=$!
  exec 9>"$work/network"
  tell_network() { printf '%s\n' "$@" >&9; }
fi

# Each host has a name of its own, like a container. Every shell ends in `exec`,
# so that signals reach the program.
start_on() { # HOST NAME COMMAND...
  # shellcheck disable=SC2016
  local prefix=("$as_host" "$tag-$1" unshare --uts sh -c 'hostname "$0"; exec "$@"' "host$1")
  start "${@:2}"
}

unplug() { on switch ip link set "port$1" down; }  # HOST, without a word
plug_in() { on switch ip link set "port$1" up; }   # HOST

# Starts a command of docs/configuration.md on a host, with a folder of its own.
start_line() { # HOST LINE
  local words line=${2//\/srv\/cluster/\/var\/tmp}
  read -ra words <<<"${line//\/var\/tmp/$work/$1}"
  start_on "$1" "${words[0]}-${words[1]#--}-$1" "${words[@]}"
}
