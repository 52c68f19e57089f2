# shellcheck shell=bash disable=SC2034,SC2154
# etcd for bench/compare.sh: Debian's etcd-server, three members on loopback,
# default configuration. What is fairest to etcd was chosen:
#  - Its data is in shared memory, as Whale's is, so that the fsync of its log
#    costs a system call and no disk.
#  - The client talks to the leader, on one connection, with 32 asynchronous
#    calls in flight (or one), so that etcd can batch its proposals.
readonly promise='put: a majority (two of three members) has the write in its synced log; linearizable. Here the logs lie in memory that survives processes only'

# As many as etcd does in some seconds.
records=20000 operations=40000 latency_operations=5000

peer=etcd

check_store() {
  needs "$peer" etcd-server
  needs etcdctl etcd-client
}

store_version() { "$peer" --version | sed -n 's/^etcd Version: //p'; }
store_title() { echo "etcd $(store_version)"; }

start_etcd() {
  local first i members=
  first=$(free_ports 6)
  for i in 0 1 2; do
    members+=${members:+,}m$i=http://127.0.0.1:$((first + 3 + i))
  done
  [[ -n ${store_data-} ]] ||
    store_data=$(mktemp -d -p /dev/shm whale-etcd.XXXXXX)
  rm -rf "${store_data:?}"/*
  for i in 0 1 2; do
    "$peer" --name "m$i" --data-dir "$store_data/m$i" --log-level error \
      --listen-client-urls "http://127.0.0.1:$((first + i))" \
      --advertise-client-urls "http://127.0.0.1:$((first + i))" \
      --listen-peer-urls "http://127.0.0.1:$((first + 3 + i))" \
      --initial-advertise-peer-urls "http://127.0.0.1:$((first + 3 + i))" \
      --initial-cluster "$members" --initial-cluster-token "whale-$$" \
      >"$work/etcd-$i.log" 2>&1 &
    pids+=($!)
  done
  etcd_members=127.0.0.1:$first,127.0.0.1:$((first + 1)),127.0.0.1:$((first + 2))
  wait_until "etcd with three members" etcd_is_ready
  etcd_port=$(etcd_status | jq -r '.[]
    | select(.Status.header.member_id == .Status.leader) | .Endpoint' |
    sed 's/.*://')
}

etcd_status() {
  ETCDCTL_API=3 etcdctl --endpoints "$etcd_members" endpoint status -w json
}

etcd_is_ready() {
  [[ $(etcd_status | jq '[.[].Status.leader | select(. != null and . != 0)]
    | length') -eq 3 ]]
}

run_etcd() { # as run_whale
  run_driver "$@" --store etcd --port "$etcd_port"
}

measure_store() { # repetition
  start_etcd
  measure "$1" etcd run_etcd
  stop_all
}
