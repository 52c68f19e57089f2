#!/usr/bin/env bash
# The commands of "Start a cluster" in docs/hardware.md, word for word, on four
# hosts with device-dax and two networks. The management NIC can do RoCE too, and
# has the lower name. Then the switch drops one host's RoCE packets, drops its
# large ones, and restarts.
#
# Works in the current folder. Run by tests/guest/run.sh.
set -euo pipefail
scenarios=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
guest=$scenarios/..
readonly scenarios guest
readonly PATIENCE_SECONDS=300
servers=()

plug() { # HOST NETWORK ADDRESS DEVICE
  ip link add "$2$1" up mtu 9000 master "$2" type veth peer name "$2" mtu 9000 netns "h$1"
  ip -n "h$1" address add "$3/24" dev "$2"
  ip -n "h$1" link set "$2" up
  on_host "$1" rdma link add "$4" type rxe netdev "$2"
  rdma dev set "$4" netns "h$1"
}

make_machines() {
  local n
  load_modules rdma_rxe veth bridge sch_prio sch_netem cls_u32
  rdma system set netns exclusive
  ip link add mgmt up type bridge
  ip link add data up type bridge
  mkdir -p /srv
  for n in 1 2 3 4; do
    ip netns add "h$n"
    ip -n "h$n" link set lo up
    plug "$n" mgmt "10.99.0.$n" "rxe${n}a"
    plug "$n" data "10.88.0.$n" "rxe${n}b"
    mkdir -p "/run/srv$n" "/etc/netns/h$n"
    printf '127.0.0.1 localhost\n10.99.0.1 host1\n' >"/etc/netns/h$n/hosts"
    ((n == 4)) || device_dax $((n - 1))
  done
}

# Each host has its own name, /srv and /dev/dax0.0.
type_on() { # HOST LINE
  n=$1 on_host "$1" unshare --uts bash -ec "hostname host$1
    mount --bind /run/srv$1 /srv
    (($1 == 4)) || mount --bind /dev/dax$(($1 - 1)).0 /dev/dax0.0
    $2"
}

follow_manual() {
  local prompt line hosts n
  while read -r -u 3 prompt line; do
    hosts=${prompt//[^0-9]/}
    for n in ${hosts:-1 2 3}; do
      echo "host$n\$ $line"
      case $line in
        "whale coordinator "*) WHALE_HTTP_PORT=7409 type_on "$n" "$line" >out/coordinator 2>&1 & ;;
        "whale serve "*)
          if ((n == 1)); then
            type_on 1 "timeout 100 $line --workers 2" >out/workers 2>&1 || true
            grep 'each of 2 workers needs its own' out/workers
          fi
          type_on "$n" "$line" >"out/server-$n" 2>&1 &
          servers+=($!)
          ;;
        *) type_on "$n" "$line" ;;
      esac
    done
  done 3< <(sed -n '/^### Start a cluster/,/^#/{/^    host/p}' "$guest/../../docs/hardware.md")
  [[ ${#servers[@]} == 3 ]]
}

# Starting whale takes long in a busy guest, so these ask the page and the log.
status_has() { # PATTERN
  sleep 2
  on_host 1 curl -sf -o out/status http://127.0.0.1:7409/status.json && grep -q "$1" out/status
}

has_members() { # LIST
  sleep 2
  [[ $(awk '/: change / { last = $0 } END { print last }' out/coordinator) == *" members=$1 "* ]]
}

client() { on_host 4 whale "$@" --cluster host1:7400 --allow-plaintext; }

put_large() {
  head -c 50000 /dev/urandom >/run/value
  client put large - </run/value
}

check_recovery() {
  client status --wait-whole
  client get large | cmp - /run/value
}

# RoCE v2 is UDP. TCP still passes.
drop_roce() { # WHAT [MATCH...]
  tc qdisc add dev data3 root handle 1: prio bands 4
  tc qdisc add dev data3 parent 1:4 netem loss 100%
  tc filter add dev data3 parent 1: protocol ip u32 match ip protocol 17 0xff "${@:2}" flowid 1:4
  put_large
  wait_until $PATIENCE_SECONDS has_members 1,2
  echo "RESULT: without $1, server 3 is excluded, and writes continue"
  wait_until $PATIENCE_SECONDS status_has 'RDMA does not[^"]* to 10.88.0.3 '
  tc qdisc del dev data3 root
  check_recovery
}

# A network manager adds an address only after the carrier is back.
restart_switch() {
  local n
  for n in 1 2 3; do
    ip link set "data$n" down
    ip -n "h$n" address del "10.88.0.$n/24" dev data
    ip link set "data$n" up
  done
  for n in 1 2 3; do
    wait_until $PATIENCE_SECONDS grep -q "lost its address 10.88.0.$n; waiting" "out/server-$n"
    ip -n "h$n" address add "10.88.0.$n/24" dev data
  done
  put_large
  check_recovery
  for n in "${servers[@]}"; do kill -0 "$n"; done
  echo "RESULT: all servers outlast a restart of the switch"
}

inside() {
  # shellcheck source=tests/guest/inside.sh
  source "$guest/inside.sh"
  unset WHALE_ALLOW_PLAINTEXT
  export PATH=$WHALE_BUILD/tools:$PATH
  # The guest is small and slow, so timeouts are eight times the default. Soft-RoCE
  # never gives up with retries=7.
  export WHALE_VERBS=retries=6,timeout=17,dial-ms=40000 WHALE_LEASE=16s WHALE_TIMEOUT=200s
  export WHALE_SHARDS=1 WHALE_POOL_BYTES=128MiB WHALE_SPIN=0
  make_machines
  follow_manual
  echo "RESULT: the manual's cluster serves after $SECONDS s"
  drop_roce "RoCE packets"
  drop_roce "RoCE packets of 4 KiB" match u16 0x1000 0x1000 at 2
  restart_switch
}

if [[ ${1-} == --inside ]]; then
  # shellcheck disable=SC2317
  before_cleanup() { [[ $1 == 0 ]] || tail -n 8 out/coordinator out/server-*; }
  inside
  exit
fi

mkdir -p out
truncate -s 192M nvdimm0 nvdimm1 nvdimm2
# Far more than it takes, for machines that are busy with other things.
"$guest/run_in_guest.sh" --timeout 1800 --share out --nvdimm nvdimm0 --nvdimm nvdimm1 \
  --nvdimm nvdimm2 env WHALE_BUILD="$WHALE_BUILD" "$scenarios/manual.sh" --inside
