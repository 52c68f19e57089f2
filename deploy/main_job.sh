#!/usr/bin/env bash
# Starts three replicas on this machine, writes, reads, shows an optimistic commit,
# changes the chain, runs a short YCSB, shows the cluster's status, and stops.
#
#   deploy/main_job.sh WHALE DIR [FLAG...]
#
# WHALE is the program, and DIR a folder for the data. FLAGs go to `whale dev`, for
# example to choose another fabric, but must leave it one shard and one mirror. The
# environment variables RECORDS and OPERATIONS set the size of the YCSB run.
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

server_with() { # ROLE
  "$whale" status | grep -oP "^\d* +\K\d+(?= +$1 )"
}

# Prints a counter of the server, from its page of metrics.
counter() { # SERVER NAME
  {
    printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3
    sed -n "s/^whale_$2_total //p" <&3
  } 3<>"/dev/tcp/127.0.0.1/$((port + 9 + $1))"
}

read_large_at() { # SERVER
  printf '\n$ whale get large --replica %s | cmp - value\n' "$1"
  "$whale" get large --replica "$1" | cmp - "$work/value"
}

show_optimistic_commit() {
  local primary mirror tail reply deadline=$((SECONDS + 60))
  primary=$(server_with primary)
  mirror=$(server_with mirror)
  tail=$(server_with tail)
  printf '\n== An optimistic commit ==\n'
  echo "The chain is server $primary (the primary), $mirror (the mirror) and $tail (the tail)."
  head -c 65536 /dev/urandom >"$work/value"
  printf '\n$ whale put large - <value    # 64 KiB\n'
  reply=$("$whale" put large - <"$work/value")
  echo "$reply"
  # Servers update their metrics a few times a second.
  until (($(counter "$mirror" chain_bytes) > 0 && $(counter "$primary" delivered_metadata) > 0)); do
    ((SECONDS < deadline)) || { echo "The value did not travel along the chain." >&2 && exit 1; }
    sleep 0.05
  done
  read_large_at "$tail"
  echo "The primary replied with ${reply##*, } of the value. It had sent the value to the mirror,"
  echo "and $(counter "$primary" delivered_metadata) record of metadata to the tail, and did not wait for more. The mirror then sent"
  echo "$(counter "$mirror" chain_bytes) bytes along the chain, and the tail now returns the value. Had both the primary"
  echo "and the mirror been lost for good in between, reads of this key would fail."

  printf '\n== A new chain, through the admin API ==\n'
  run admin set-chain 0 "$tail,$primary,$mirror" --wait
  primary=$(server_with primary)
  read_large_at "$primary"
  echo "Server $primary is now the primary, and returns the same value."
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
show_optimistic_commit

printf '\n== A short benchmark ==\n'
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
