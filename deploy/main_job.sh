#!/usr/bin/env bash
# Starts three replicas on this machine, writes, reads, runs a short YCSB, shows the
# cluster's status, and stops.
#
#   deploy/main_job.sh WHALE DIR [FLAG...]
#
# WHALE is the program, and DIR a folder for the data. FLAGs go to `whale dev`, for
# example to choose another fabric. The environment variables RECORDS and OPERATIONS
# set the size of the YCSB run.
set -euo pipefail
if [[ $# -lt 2 ]]; then
  sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0" >&2
  exit 2
fi
whale=$1
dir=$2
shift 2
work=$(mktemp -d "${TMPDIR:-/tmp}/whale-main-job.XXXXXX")
dev_pid=
cleanup() {
  trap - EXIT INT TERM
  if [[ -n $dev_pid ]]; then
    kill -TERM "$dev_pid" 2>/dev/null || true
    wait "$dev_pid" 2>/dev/null || true
  fi
  rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

port_is_free() { ! (: <>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
port=7400
while ! port_is_free "$port" || ! port_is_free "$((port + 10))"; do
  port=$((port + 100))
done
# The environment may name a deployed cluster, its credentials and its data.
unset WHALE_CONFIG WHALE_TOKEN_FILE "${!WHALE_TLS@}"
export WHALE_CLUSTER=127.0.0.1:$port

run() {
  local word line=whale
  for word; do
    [[ $word != *' '* ]] || word=\"$word\"
    line+=" $word"
  done
  printf '\n$ %s\n' "$line"
  "$whale" "$@"
}

printf '\n== A cluster of three replicas ==\n'
printf '$ whale dev --dir %s --port %s' "$dir" "$port"
[[ $# -eq 0 ]] || printf ' %s' "$@"
echo
"$whale" dev --dir "$dir" --port "$port" --ready-file "$work/ready" "$@" \
  >"$work/dev.log" 2>&1 &
dev_pid=$!
until [[ -e $work/ready ]]; do
  if ! kill -0 "$dev_pid" 2>/dev/null; then
    echo "The cluster did not start:" >&2
    cat "$work/dev.log" >&2
    exit 1
  fi
  sleep 0.1
done
# Its advice is for a cluster that keeps running.
sed -e '/^Try, in another terminal/,/^Ctrl-C/d' -e 's/ (kept)$//' "$work/dev.log"

run put greeting "hello, whale"
echo "(A version is the write's position in its shard's log, so it does not begin at 1.)"
run get greeting
run delete greeting
run get greeting || echo "(exit code $?: the key is gone)"
run bench ycsb --workload a --records "${RECORDS-100000}" \
  --operations "${OPERATIONS-200000}" --threads 1 --pipeline 32 \
  --value-bytes 100
echo "(That was shared memory, with values of 100 bytes and 32 requests in flight. The README's"
echo "rates are far lower: they have TCP, 1,000 bytes, and clients that wait for each reply.)"
run status

printf '\n== Stop ==\n'
kill -INT "$dev_pid"
wait "$dev_pid"
dev_pid=
echo "Stopped."
