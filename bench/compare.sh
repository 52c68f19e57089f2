#!/usr/bin/env bash
# Compares Whale with another store on this machine: puts and gets with the same
# harness, keys, values and operations in flight for both.
#
#   bench/compare.sh redis [OPTION...]   Redis with two replicas and WAIT 2
#   bench/compare.sh etcd [OPTION...]    three members of etcd
#   bench/compare.sh floor [OPTION...]   what shared memory allows, see
#                                        bench/floor
#
# bench/peers/STORE.sh says how the other store is run and what was chosen to be
# fair to it. Whale is `whale dev` with its defaults and one client. The primaries
# are spread, as by default (whale_spread), or all on one server (whale). With
# --fabric tcp, a program that only passes the messages on runs, too (tcp_floor).
#
# A repetition measures every system once, one after the other, each freshly
# started and alone. So what slows the machine down for a while slows all of them
# down, and a ratio is formed within its repetition. The figure reported is the
# median of these ratios.
set -euo pipefail
bench_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
readonly bench_dir
json_file=
records=100000
operations=200000
latency_operations=20000
repetitions=5
value_bytes=100
fabric=shm
second_fabric=
whale=$bench_dir/../build/release/tools/whale
driver=
peer=
io_threads=1
runs=all
whale_operations=
work=$(mktemp -d "${TMPDIR:-/tmp}/whale-compare.XXXXXX")
pids=()

print_help() {
  sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$0"
  cat <<TEXT

Options:
  --json FILE              all figures as JSON
  --records N              loaded before measuring ($records)
  --operations N           of each run with 32 in flight ($operations)
  --whale-operations N     the same for Whale ($whale_times times as many)
  --latency-operations N   of each run with one in flight ($latency_operations)
  --repetitions N          of everything ($repetitions)
  --value-bytes N          ($value_bytes)
  --fabric NAME            Whale's network: shm, or tcp as the others use ($fabric)
  --second-fabric NAME     also Whale on this one, as whale_NAME and whale_spread_NAME
  --runs WHICH             all, or put32: only puts with 32 in flight ($runs)
  --peer PROGRAM           of the other store, such as valkey-server (that of Debian)
  --io-threads N           of Redis; "best": a trial chooses among 1, 2, 4 and 8,
                           up to the number of CPUs ($io_threads)
  --whale BINARY           (build/release/tools/whale)
  --driver BINARY          (bench/whale_bench_peer beside it)
TEXT
}

die() {
  echo "${0##*/}: $*" >&2
  exit 2
}

parse_options() {
  while [[ $# -gt 0 ]]; do
    case $1 in
      --json) json_file=${2-} ;;
      --records) records=${2-} ;;
      --operations) operations=${2-} ;;
      --latency-operations) latency_operations=${2-} ;;
      --repetitions) repetitions=${2-} ;;
      --value-bytes) value_bytes=${2-} ;;
      --fabric) fabric=${2-} ;;
      --second-fabric) second_fabric=${2-} ;;
      --whale-operations) whale_operations=${2-} ;;
      --runs) runs=${2-} ;;
      --peer) peer=${2-} ;;
      --io-threads) io_threads=${2-} ;;
      --whale) whale=${2-} ;;
      --driver) driver=${2-} ;;
      -h | --help)
        print_help
        exit 0
        ;;
      *) die "unknown option $1; --help lists them" ;;
    esac
    [[ -n ${2-} ]] || die "$1 needs a value"
    shift 2
  done
  local number
  for number in records operations latency_operations repetitions value_bytes; do
    [[ ${!number} =~ ^[1-9][0-9]*$ ]] ||
      die "--${number//_/-}: \"${!number}\" is not a positive number"
  done
  whale_operations=${whale_operations:-$((whale_times * operations))}
  [[ $whale_operations =~ ^[1-9][0-9]*$ ]] || die "--whale-operations is a positive number"
  [[ $runs =~ ^(all|put32)$ ]] || die "--runs is all or put32"
  [[ $io_threads =~ ^([1-9][0-9]*|best)$ ]] || die "--io-threads is a positive number, or best"
  [[ $store == redis || $io_threads == 1 ]] || die "only Redis has --io-threads"
  [[ $store != floor || -z $peer ]] || die "the floor has no --peer; it lies beside --driver"
  driver=${driver:-$(dirname "$whale")/../bench/whale_bench_peer}
  [[ -x $whale ]] || die "no program $whale; build the release or give --whale"
  [[ -x $driver ]] || die "no program $driver; build it or give --driver"
  [[ -z $json_file ]] || : >"$json_file"
}

needs() { # program package
  command -v "$1" >/dev/null ||
    die "$1 is missing: deploy/install_packages.sh --bench (or apt-get install $2)"
}

stop_all() {
  local pid
  for pid in "${pids[@]}"; do kill -TERM "$pid" 2>/dev/null || true; done
  for pid in "${pids[@]}"; do wait "$pid" 2>/dev/null || true; done
  pids=()
}
finish() {
  trap - EXIT INT TERM
  stop_all
  rm -rf "$work" ${store_data:+"$store_data"}
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

port_is_free() { ! (: <>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
free_ports() { # how many in a row; prints the first
  local first=${PORT:-$((22000 + $$ % 200 * 40))} offset
  while true; do
    for ((offset = 0; offset < $1; ++offset)); do
      port_is_free $((first + offset)) || break
    done
    [[ $offset -lt $1 ]] || break
    first=$((first + $1))
  done
  echo "$first"
}

wait_until() { # what command...: polls the command, gives up after a minute
  local what=$1 deadline=$((SECONDS + 60))
  shift
  until "$@" >/dev/null 2>&1; do
    [[ $SECONDS -lt $deadline ]] || die "$what did not start"
    sleep 0.1
  done
}

# A pool holds all that a repetition writes, so nothing is cleaned meanwhile.
start_whale() { # argument for --primaries-on
  local port writes=$((records + operations + latency_operations))
  local pool=$((writes * (value_bytes + 160) * 3 / 2 + 512 * 1024 * 1024))
  port=$(free_ports 16)
  whale_address=127.0.0.1:$port
  rm -f "$work/ready"
  "$whale" dev --port "$port" --primaries-on "$1" --pool-bytes "$pool" --fabric "$fabric" \
    --redis-port 0 --ready-file "$work/ready" >"$work/whale.log" 2>&1 &
  pids+=($!)
  wait_until "the Whale cluster" test -e "$work/ready"
}

run_whale() { # file phase workload pipeline operations
  "$whale" bench ycsb --cluster "$whale_address" --quiet --phase "$2" \
    --workload "$3" --distribution uniform --pipeline "$4" \
    --records "$records" --operations "$5" --value-bytes "$value_bytes" \
    --json "$1" >/dev/null
}

run_driver() { # file phase workload pipeline operations, further arguments
  local file=$1 phase=$2 workload=$3 pipeline=$4 count=$5
  shift 5
  "$driver" --phase "$phase" --workload "$workload" --distribution uniform \
    --pipeline "$pipeline" --records "$records" --operations "$count" \
    --value-bytes "$value_bytes" --json "$file" "$@"
}

needs_floor() {
  floor=$(dirname "$driver")/whale_floor
  [[ -x $floor ]] || die "no program $floor; build it"
}

run_floor() { # file depth operations, further arguments
  local file=$1 depth=$2 count=$3
  shift 3
  "$floor" --depth "$depth" --operations "$count" \
    --value-bytes "$value_bytes" --json "$file" "$@" >/dev/null
}

measure_tcp_floor() { # repetition
  run_floor "$work/$1.tcp_floor.put32.json" 32 $((2 * operations)) --tcp
  run_floor "$work/$1.tcp_floor.put1.json" 1 "$latency_operations" --tcp --warmup 1000
}

# The runs of one repetition on a system that is running. RUN is run_whale or a
# function that takes the same arguments.
measure() { # repetition system run
  local to=$work/$1.$2
  "$3" "$to.load.json" load w 32 "$operations"
  "$3" "$to.put32.json" run w 32 "$operations"
  [[ $runs == all ]] || return 0
  "$3" "$to.get32.json" run c 32 "$operations"
  "$3" "$to.put1.json" run w 1 "$latency_operations"
  "$3" "$to.get1.json" run c 1 "$latency_operations"
}

readonly whale_promise='put: the write is in the logs of all three servers, and no later failure of a process loses it. The logs survive what the domain says; linearizable at every replica'

# Runs about as long as the others' are, not a fraction of a second.
readonly whale_times=10
measure_whale() { # repetition [fabric, if not the first]
  local on fabric=${2:-$fabric} operations=$whale_operations
  for on in 0 1; do
    start_whale "$on"
    measure "$1" "$([[ $on -eq 1 ]] && echo whale || echo whale_spread)${2:+_$2}" run_whale
    stop_all
  done
}

# Prints all runs as one JSON array of {repetition, system, run, figures}.
collect() {
  local file name
  for file in "$work"/*.json; do
    name=${file##*/}
    IFS=. read -r repetition system run _ <<<"$name"
    jq --arg r "$repetition" --arg s "$system" --arg n "$run" '
      .phases[-1] as $p | ($p.kinds | to_entries[0].value) as $k
      | {repetition: ($r | tonumber), system: $s, run: $n,
         operations_per_second: $p.operations_per_second}
        + ($k | {mean_us, p50_us, p95_us, p99_us, p99_9_us, max_us})' "$file"
  done | jq -s 'sort_by(.repetition)'
}

# jq functions over that array: `rate` is a median of ratios of throughputs,
# `latency` one of latencies (theirs over ours). Both are null without such runs.
# shellcheck disable=SC2016
readonly jq_functions='
  def median: sort | if length == 0 then null
    elif length % 2 == 1 then .[(length - 1) / 2]
    else (.[length / 2 - 1] + .[length / 2]) / 2 end;
  def of($s; $r): map(select(.system == $s and .run == $r));
  def pairs($a; $ra; $b; $rb; f):
    [of($a; $ra), of($b; $rb)] | transpose
    | map(select(.[0] and .[1]) | (.[0] | f) / (.[1] | f));
  def rate($ours; $run; $theirs; $their_run):
    pairs($ours; $run; $theirs; $their_run; .operations_per_second) | median;
  def latency($ours; $run; $theirs; f):
    pairs($theirs; $run; $ours; $run; f) | median;
  def medians: group_by([.system, .run]) | map({
    key: (.[0].system + "." + .[0].run),
    value: (map(del(.repetition, .system, .run) | to_entries) | add
            | group_by(.key) | map({key: .[0].key,
                                    value: (map(.value) | median)})
            | from_entries)}) | from_entries;'

# Where and on what this ran: of the last run on Whale.
circumstances() {
  jq '{commit, host, fabric, domain, policy, pinning, value_bytes,
       distribution}' "$work/1.whale.put32.json" |
    jq --argjson cpus "$(nproc)" --argjson records "$records" \
      --argjson operations "$operations" --argjson ours "$whale_operations" \
      --argjson repetitions "$repetitions" \
      --argjson latency_operations "$latency_operations" \
      --arg load "$(cut -d' ' -f1-3 /proc/loadavg)" \
      '. + {cpus: $cpus, records: $records, operations: $operations,
            whale_operations: $ours,
            latency_operations: $latency_operations,
            repetitions: $repetitions, load_average_at_end: $load}'
}

report() {
  collect | jq --argjson circumstances "$(circumstances)" \
    --arg store "$store" --arg version "$(store_version)" --arg title "$(store_title)" \
    --arg theirs "${promise:?}" --arg ours "$whale_promise" "$jq_functions"'
    {benchmark: "vs_\($store)",
     put_throughput_ratio: rate("whale"; "put32"; $store; "put32"),
     put_throughput_ratio_spread:
       rate("whale_spread"; "put32"; $store; "put32"),
     put_throughput_ratio_gathered:
       rate("whale"; "put32"; $store; "put32_gathered"),
     put_throughput_ratio_written_back:
       rate("whale"; "put32"; "\($store)_written_back"; "put32"),
     put_latency_ratio: latency("whale"; "put1"; $store; .p50_us),
     put_latency_ratio_spread:
       latency("whale_spread"; "put1"; $store; .p50_us),
     put_p99_latency_ratio: latency("whale"; "put1"; $store; .p99_us),
     get_throughput_ratio: rate("whale"; "get32"; $store; "get32"),
     get_throughput_ratio_spread:
       rate("whale_spread"; "get32"; $store; "get32"),
     get_throughput_ratio_gathered:
       rate("whale"; "get32"; $store; "get32_gathered"),
     get_latency_ratio: latency("whale"; "get1"; $store; .p50_us),
     tcp_floor_put_throughput: rate("tcp_floor"; "put32"; $store; "put32"),
     tcp_floor_put_latency: latency("tcp_floor"; "put1"; $store; .p50_us),
     harness_ns_per_operation: (of("harness"; "put32")
       | map(1e9 / .operations_per_second) | median)}
    | with_entries(select(.value != null))
    | . + {promises: {($store): $theirs, whale: $ours}} + $circumstances
      + {store_version: $version, store_title: $title}' >"$work/ratios"
  collect | jq --slurpfile ratios "$work/ratios" "$jq_functions"'
    $ratios[0] + {medians: medians, raw: .}' >"$work/report"
}

show_report() {
  jq -r '"Whale against \(.store_title)",
    "\(.value_bytes) B values, \(.records) records, \(.repetitions) repetitions, \(.cpus) processors",
    "An answer means:",
    (.promises | to_entries[] | "  \(.key)  \(.value)"),
    "  (Whale here: \(.domain))", ""' "$work/report"
  jq -r '.medians | to_entries
    | sort_by(.key | if test("^whale_spread") then 0 elif test("^whale") then 1 else 2 end)[]
    | select(.key | test("load$") | not)
    | [.key, (.value | .operations_per_second, .p50_us, .p99_us, .max_us)]
    | @tsv' "$work/report" |
    awk -F'\t' 'BEGIN { printf "%-28s %12s %10s %10s %10s\n", "medians",
        "operations/s", "p50 us", "p99 us", "max us" }
      { printf "%-28s %12.0f %10.1f %10.1f %10.1f\n", $1, $2, $3, $4, $5 }'
  echo
  echo "Whale is so many times as fast (medians of ratios; _spread: default flags)"
  jq -r 'to_entries | sort_by(.key | test("_spread") | not)[] | select(.key | test("_ratio"))
    | [.key, (.value * 100 | round / 100)] | @tsv' "$work/report" |
    awk -F'\t' '{ printf "  %-36s %8.2f\n", $1, $2 }'
  jq -r 'def short: . * 100 | round / 100;
    select(.tcp_floor_put_latency)
    | "The messages alone (tcp_floor) are \(.tcp_floor_put_throughput | short) times"
      + " as fast, and \(.tcp_floor_put_latency | short) times with one in flight."' \
    "$work/report"
  jq -r '.harness_ns_per_operation // empty
    | "The harness alone takes \(round) ns per operation."' "$work/report"
}

store=${1-}
case $store in
  redis | etcd | floor) shift ;;
  -h | --help) print_help && exit 0 ;;
  *) die "the first argument is redis, etcd or floor; --help says more" ;;
esac
# shellcheck source=bench/peers/redis.sh
source "$bench_dir/peers/$store.sh"
parse_options "$@"
needs jq jq
check_store
[[ $fabric != tcp || $runs != all ]] || needs_floor
[[ $io_threads != best ]] || choose_io_threads
for ((i = 1; i <= repetitions; ++i)); do
  echo "repetition $i of $repetitions" >&2
  measure_store "$i"
  [[ $fabric != tcp || $runs != all ]] || measure_tcp_floor "$i"
  measure_whale "$i"
  [[ -z $second_fabric ]] || measure_whale "$i" "$second_fabric"
done
report
[[ -z $json_file ]] || cp "$work/report" "$json_file"
show_report
