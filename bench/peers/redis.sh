# shellcheck shell=bash disable=SC2034,SC2154
# Redis for bench/compare.sh: redis-server or the program of --peer, one primary
# and two replicas on loopback. The configuration is the default one but for `save ""` and
# `appendonly no`, so that Redis never touches a disk. A put is SET and WAIT 2 in
# one packet, a get is GET. What is fairest to Redis was chosen:
#  - 32 in flight are 32 connections with one operation each, because WAIT blocks
#    its connection. One thread with epoll serves them, so that the other
#    processor is Redis's. Redis serves the 32 in a batch per turn of its own
#    event loop, and asks its replicas for acknowledgements once per turn.
#  - One in flight is one blocking connection without epoll.
#  - The client composes and checks packets by hand (bench/peers/redis_store.h).
#  - Also shown, as `put32_gathered` and `get32_gathered`: one connection, 32
#    operations and one WAIT per packet. That is more than was asked of Whale,
#    which receives and answers every operation by itself. No operation of a
#    batch is answered before the last.
#  - With --io-threads best, a trial of puts with 32 in flight chooses their number.
# shellcheck source=bench/peers/redis_server.sh
source "$bench_dir/peers/redis_server.sh"
peer=redis-server
readonly promise='SET, WAIT 2: the write is in the memory of three Redis processes, executed by all three; a process that dies loses its copy, and a failover may lose an acknowledged write'

check_store() {
  needs "$peer" redis-server
  needs redis-cli redis-tools
}

store_version() { redis_title "$peer" | cut -d' ' -f2; }
store_title() { echo "$(redis_title "$peer"), io-threads $io_threads"; }

start_redis() {
  redis_port=$(free_ports 3)
  start_redis_servers "$peer" "$work" "$redis_port" 2 "$io_threads"
}

choose_io_threads() {
  local choices
  choices=$(redis_thread_choices best)
  for io_threads in $choices; do
    start_redis
    run_redis "$work/trial" run w 32 "$operations" >/dev/null
    stop_all
    echo "$(jq '.phases[-1].operations_per_second | round' "$work/trial") $io_threads"
  done >"$work/trials"
  awk '{ print "io-threads " $2 ": " $1 " puts/s" }' "$work/trials" >&2
  io_threads=$(sort -n "$work/trials" | tail -1 | cut -d' ' -f2)
}

run_redis() { # as run_whale
  local gather=()
  # Loading is not measured: as fast as it goes.
  [[ $2 != load ]] || gather=(--gather)
  run_driver "$@" --port "$redis_port" "${gather[@]}"
}

measure_store() { # repetition
  start_redis
  measure "$1" redis run_redis
  local to=$work/$1.redis
  if [[ $runs == all ]]; then
    run_driver "$to.put32_gathered.json" run w 32 "$operations" \
      --port "$redis_port" --gather
    run_driver "$to.get32_gathered.json" run c 32 "$operations" \
      --port "$redis_port" --gather
  fi
  stop_all
}
