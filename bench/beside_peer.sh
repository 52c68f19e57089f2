# shellcheck shell=bash
# Shared by the scripts that run `whale dev` and a peer in turn. Takes the peer's program from
# the first argument, and the rest as tables.sh does.
peer=
[[ ${1--} == -* ]] || { peer=$1 && shift; }
# shellcheck source=bench/tables.sh
source "$(dirname "${BASH_SOURCE[0]}")/tables.sh"
# shellcheck source=bench/peers/redis_server.sh
source "$root/bench/peers/redis_server.sh"
command -v "$peer" >/dev/null || { usage >&2 && exit 2; }
port=${PORT:-17400}
pids=()

stop() {
  [[ ${#pids[@]} -eq 0 ]] || { kill -INT "${pids[@]}" && wait "${pids[@]}"; } || true
  pids=()
}
trap 'stop; rm -rf "$work"' EXIT

start_dev() { # flags of whale dev...
  rm -f "$work/ready"
  "$build/tools/whale" dev --port "$port" --redis-port 0 --ready-file "$work/ready" "$@" \
    >"$work/dev.log" 2>&1 &
  pids+=($!)
  until [[ -e $work/ready ]]; do
    kill -0 "${pids[-1]}" || { cat "$work/dev.log" >&2 && exit 2; }
    sleep 0.1
  done
}
