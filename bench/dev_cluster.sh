# shellcheck shell=bash
# A cluster of `whale dev` in a folder of its own, which is gone with the
# script. Sourced by scripts whose first argument is a build directory and whose
# head says how they are called. PORT: where, and above. `data`: where the pools
# are, in shared memory unless a script changes it.
usage() { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0"; }
case ${1-} in
  -h | --help) usage && exit 0 ;;
  '') usage >&2 && exit 2 ;;
esac
readonly build=$1
whale=$build/tools/whale
if [[ ! -x $whale ]]; then
  echo "${0##*/}: no program $whale; build the release, or name its directory" >&2
  exit 2
fi
port=${PORT:-17400}
cluster=127.0.0.1:$port
work=$(mktemp -d -p /dev/shm whale-test.XXXXXX)
data=$work/data
dev= # the cluster that was started last
devs=()

stop_dev() { # all clusters
  for dev in "${devs[@]}"; do
    { kill -CONT "$dev"; kill -INT "$dev"; wait "$dev"; } || true
  done
  dev=
  devs=()
}
trap 'stop_dev; rm -rf "$work"' EXIT

# For scripts with several clusters at once: the following commands mean this one.
use_dev() { # number, from 0
  port=$((${PORT:-17400} + 100 * $1))
  cluster=127.0.0.1:$port
  data=$work/data.$1
}

start_dev() { # arguments of whale dev...
  rm -rf "$data" "$work/ready"
  "$whale" dev --port "$port" --dir "$data" --ready-file "$work/ready" \
    "$@" >"$work/dev.log" 2>&1 &
  dev=$!
  devs+=("$dev")
  until [[ -e $work/ready ]]; do
    kill -0 "$dev" || { cat "$work/dev.log" >&2; exit 2; }
    sleep 0.1
  done
}

await_whole() {
  until "$whale" status --cluster "$cluster" >"$work/status" &&
    ! grep -qE 'not served| of 3 replicas' "$work/status"; do
    sleep 0.2
  done
}

process_of() { # server
  pgrep -P "$dev" -f "serve --id $1 "
}

# Each line has two figures. The second is divided by the first.
median_ratio() { # file
  awk '{ print $2 / $1 }' "$1" | sort -g |
    awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'
}
