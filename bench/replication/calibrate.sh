#!/usr/bin/env bash
# Measures the simulator's costs on this machine, and compares the simulator
# with real processes.
#
#   bench/replication/calibrate.sh [--on shm|verbs] [--out FILE]
#                                  [--operations N] BUILD
#
# Writes FILE (default: costs.json) for `whale_replication --costs`, and prints
# the median put of one client, simulated with these costs and real.
#
#   fabric_bench         post, further request, poll; for shm also one way, link
#   core_step            what a primary adds for a request, a backup for a message
#   whale bench persist  for verbs: one way, flush, link
#
# No tool here measures persistent memory. The processes use ordinary memory, so
# the costs of persisting are 0. For real modules, delete those three fields, and
# give --media-gb-per-s. Needs jq, and an idle machine.
set -euo pipefail

on=shm
out=costs.json
operations=20000
build=
while [[ $# -gt 0 ]]; do
  case $1 in
    --on) on=${2-} && shift 2 ;;
    --out) out=${2-} && shift 2 ;;
    --operations) operations=${2-} && shift 2 ;;
    -h | --help)
      sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0"
      exit 0
      ;;
    *) build=$1 && shift ;;
  esac
done
program=$build/bench/replication/whale_replication
if [[ ! -x $program || ! $on =~ ^(shm|verbs)$ ]]; then
  echo "usage: $0 [--on shm|verbs] [--out FILE] [--operations N] BUILD" >&2
  echo "BUILD needs the benchmarks: deploy/build.sh --all" >&2
  exit 2
fi
work=$(mktemp -d "${TMPDIR:-/tmp}/whale-calibrate.XXXXXX")
trap 'rm -rf "$work"' EXIT

# Prints an object with the nanoseconds of each benchmark.
micro() { # program filter
  "$1" --benchmark_filter="$2" --benchmark_min_time=0.1 --benchmark_format=json |
    jq '.benchmarks | map({(.name | sub("/(min_time|real_time).*"; "")): .real_time}) | add'
}

micro "$build/fabric/fabric_bench" 'Write/(192|65536)|IdlePoll/1$|PingPong/(1|16)/0' >"$work/fabric"
micro "$build/bench/core_step" 'records:32/value_bytes:100' >"$work/core"
if [[ $on == verbs ]]; then
  "$build/tools/whale" bench persist --json >"$work/persist"
else
  echo null >"$work/persist"
fi

jq -n 'input as $fabric | input as $core | input as $persist
  | def per_record(parts): [$core["\(parts)/records:32/value_bytes:100"]] | add / 32;
    def write($method; $bytes):
      $persist.results[] | select(.method == $method and .bytes == $bytes);
  $fabric["BM_IdlePoll/1"] as $poll
  | ($fabric["BM_Write/192/1"] - $poll) as $post
  # What one end spends on one more message, in and out.
  | (($fabric["BM_PingPong/16/0"] - $fabric["BM_PingPong/1/0"]) / 15) as $message
  | {post_ns: $post, reply_ns: ($message / 2), poll_ns: $poll,
     further_request_ns: (($fabric["BM_Write/192/16"] - $fabric["BM_Write/192/1"]) / 15),
     request_ns: ($message / 2 + per_record("Ordering", "Commit", "Apply")),
     message_ns: ($message / 2 + per_record("AnnounceValues", "Apply")),
     apply_ns: per_record("AnnounceValues", "Apply"),
     write_back_ns: 0, fence_ns: 0, media_bytes_per_us: 1000000}
  + if $persist == null then
      {one_way_ns: ($fabric["BM_PingPong/1/0"] / 2), flush_ns: 0,
       link_bytes_per_us: (65536000 / $fabric["BM_Write/65536/1"])}
    else
      {one_way_ns: ([write("WRITE"; 64).p50_us * 500, 1] | max),
       flush_ns: ((write("WRITE+READ"; 64).p50_us - write("WRITE"; 64).p50_us) * 1000),
       link_bytes_per_us: (write("WRITE"; 65536).per_second * 0.065536)}
    end
  | map_values([round, 0] | max)' \
  "$work/fabric" "$work/core" "$work/persist" >"$work/costs"
cp "$work/costs" "$out"

one_client=(--workers 1 --clients 1 --workload w --operations "$operations")
"$program" "${one_client[@]}" --costs "$out" --json "$work/sim" >&2
"$program" "${one_client[@]}" --on "$on" --json "$work/real" >&2
echo "| median put of one client, us | simulated | real, \`$on\` |"
echo '|---|---|---|'
jq -nr '[input, input] | transpose[]
  | "| `\(.[0].method)` | \(map(.put_p50_us * 10 | round / 10 | tostring) | join(" | ")) |"' \
  "$work/sim" "$work/real"
