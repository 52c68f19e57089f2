#!/usr/bin/env bash
# Makes the simulated tables and plots of docs/replication.md.
#
#   bench/replication/figures.sh [--data DIR] [--docs DIR] [--percent N] BUILD
#
#   --data DIR   keeps the results there, and repeats no run that has them
#   --docs DIR   has replication.md and plots/ (default: docs)
#   --percent N  of the operations, for a trial
#
# Needs jq and gnuplot (deploy/install_packages.sh --bench).
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)

data='' docs=$here/../../docs percent=100 build=''
while [[ $# -gt 0 ]]; do
  case $1 in
    --data) data=${2-} && shift 2 ;;
    --docs) docs=${2-} && shift 2 ;;
    --percent) percent=${2-} && shift 2 ;;
    -h | --help)
      sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0"
      exit 0
      ;;
    *) build=$1 && shift ;;
  esac
done
program=$build/bench/replication/whale_replication
if [[ ! -x $program || ! -f $docs/replication.md ]]; then
  echo "usage: $0 [--data DIR] [--docs DIR] [--percent N] BUILD" >&2
  echo "BUILD needs the benchmarks: deploy/build.sh --all" >&2
  exit 2
fi
work=$(mktemp -d "${TMPDIR:-/tmp}/whale-figures.XXXXXX")
trap 'rm -rf "$work"' EXIT
data=${data:-$work}
export GLIBC_TUNABLES=glibc.malloc.hugetlb=1 # fewer page faults
mkdir -p "$data" "$docs/plots"

run() { # name operations flag...
  [[ ! -f $data/$1.json ]] || return 0
  echo "$1" >&2
  "$program" --operations $(($2 * percent / 100 + 1)) "${@:3}" \
    --json "$work/running" >&2
  mv "$work/running" "$data/$1.json"
}

# Whale's results are apart, so that they can be deleted after a change to it.
run_all() { # name operations flag...
  run "$@" --method "${others:-rpc,write,batch,rowan,chain,craq,hermes}"
  run "$1+whale" "${@:2}" --method whale
}

# Prints the results of the runs with these names, each with its name as `run`.
results() { # name...
  local name file
  for name in "$@"; do
    for file in "$data/$name.json" "$data/$name"+whale{,_layout,_mirrors}.json; do
      [[ ! -f $file ]] || jq --arg run "$name" '.[] | .run = $run' "$file"
    done
  done | jq -s .
}

query() { jq -r -L "$here" "include \"figures\"; $1"; }

# Puts standard input between the page's markers.
table() { # marker
  cat >"$work/table"
  sed -i -e "/^<!-- $1 -->/r $work/table" \
    -e "/^<!-- $1 -->/,/^<!-- \/$1 -->/{/^<!--/!d}" "$docs/replication.md"
}

# Plots standard input, which `curves` of figures.jq has made.
plot() { # name title x-label y-label flag...
  "$here/../plots.py" --out "$docs/plots/replication-$1.svg" "$2 (simulated)" "${@:3}"
}

paper=(--shards 72 --keys 128)
# Few workers, since the simulator holds all logs of the run.
sized=(--workers 8 --workload w --keys 32 --window-bytes $((1 << 20)))

load_curves() {
  local media
  for media in 3 6; do
    run_all "load-$media" 20000 "${paper[@]}" --media-gb-per-s "$media" \
      --clients 24,96,192,384
    run "load-$media+whale_layout" 20000 --method whale --shards 24 --keys 128 \
      --by-value-max-bytes 1024 --media-gb-per-s "$media" --clients 24,96,192,384
    results "load-$media" | query 'curves(.operations_per_second / 1e6; .put_p50_us)' |
      plot "load-$media" "Throughput against latency, media of $media GB/s" \
        "million operations/s" "median put, µs" --y-scale log
  done
  results load-3 load-6 | query headline | table headline
  for media in 3 6; do
    run_all "fitting-$media" 20000 "${paper[@]}" --media-gb-per-s "$media" --value-bytes 68
  done
  results {fitting,load}-{3,6} | query against_paper | table paper
}

assumptions() {
  echo '{"message_ns": 150}' >"$work/cheap"
  echo '{"message_ns": 700}' >"$work/dear"
  run_all singly 20000 "${paper[@]}" --media-gb-per-s 3 --no-coalescing
  run whole 20000 "${paper[@]}" --media-gb-per-s 3 --whole-slots --method rowan
  run_all cheap 20000 "${paper[@]}" --costs "$work/cheap"
  run_all dear 20000 "${paper[@]}" --costs "$work/dear"
  run_all five 20000 --shards 120 --keys 128 --replicas 5
  results singly whole cheap dear five | query assumptions |
    table assumptions
}

shards() {
  local shape workers names=()
  for shape in 1:3 4:12 8:24 24:72 24:144 24:288; do
    workers=${shape%:*}
    names+=("shards-${shape#*:}")
    local flags=(--workers "$workers" --shards "${shape#*:}" --workload w
      --clients $((4 * workers)) --keys $((2400 / workers)))
    others=rpc,write,batch,rowan,hermes run_all "${names[-1]}" 5000 "${flags[@]}"
  done
  results "${names[@]}" | query 'curves(.shards; .amplification)' |
    plot shards "Write amplification against shards" shards amplification --x-scale steps
  results "${names[@]}" | query shards | table shards
}

sizes() {
  run_all sizes-small 4000 "${sized[@]}" --value-bytes 64,256,1024,4096
  run_all sizes-large 1000 "${sized[@]}" --log-bytes $((16 << 20)) --value-bytes 16384,65536
  results sizes-small sizes-large |
    query 'curves(.value_bytes; .operations_per_second * .value_bytes / 1e9)' |
    plot sizes "Puts against value size" "size of a value" "GB/s of values" --x-scale bytes
}

busy_primary=(--workers 2 --shards 2 --one-primary --workload w --keys 8
  --log-bytes $((64 << 20)) --segment-bytes $((8 << 20)))

# The runs with 32 clients are so long that all logs wrap and are cleaned.
one_primary() {
  local replicas size load
  for replicas in 3 5; do
    for size in 4096:80000 65536:5000; do
      for load in "32:${size#*:}" "2:$((${size#*:} / 8))"; do
        local name=primary-$replicas-${size%:*}-${load%:*} operations=${load#*:}
        local flags=("${busy_primary[@]}" --replicas "$replicas" --clients "${load%:*}"
          --value-bytes "${size%:*}")
        others=rpc,rowan,chain run_all "$name" "$operations" "${flags[@]}"
        run "$name+whale_mirrors" "$operations" "${flags[@]}" --method whale \
          --mirrors $((replicas - 1))
      done
    done
  done
  results primary-{3,5}-{4096,65536}-32 | query sustained | table sustained
  results primary-{3,5}-{4096,65536}-2 | query unloaded | table unloaded
}

claim() {
  others=rowan,chain run_all claim 1000 "${busy_primary[@]}" --replicas 5 --value-bytes 65536 \
    --clients 2,3,4,6,8,12 --window-bytes $((4 << 20))
  results claim | query 'curves(gigabytes; .put_p50_us)' |
    plot claim "Five replicas, one primary, values of 64 KiB" "GB/s of values" \
      "median put, µs"
}

receiver_flush() {
  local large=("${busy_primary[@]}" --replicas 5 --value-bytes 65536 --receiver-flush)
  run_all receiver 20000 "${paper[@]}" --receiver-flush --clients 24,192
  run_all receiver-32 5000 "${large[@]}" --clients 32
  run_all receiver-2 625 "${large[@]}" --clients 2
  results receiver receiver-32 receiver-2 | query receiver | table receiver
}

by_value() {
  local max
  for max in 0 256 4096; do
    run "by-value-$max+whale" 4000 "${sized[@]}" --method whale --value-bytes 64,256,1024,4000 \
      --by-value-max-bytes "$max"
  done
  results by-value-0 by-value-256 by-value-4096 | query by_value | table by-value
}

busy_backups() {
  local pause names=()
  for pause in 0 10 50 200; do
    names+=("busy-$pause")
    run_all "busy-$pause" 3000 --workers 4 --workload w --one-primary --clients 8 \
      --backup-pause-us "$pause"
  done
  results "${names[@]}" | query 'curves(.backup_pause_us; .put_p99_us)' |
    plot busy "Busy backups" "length of a stall, µs" "99th percentile of puts, µs" \
      --y-scale log
}

claim
load_curves
assumptions
receiver_flush
shards
sizes
one_primary
by_value
busy_backups
