# shellcheck shell=bash
# The layout of the manual's set-up, on loopback: three servers with disks, and three
# gateways with Sentinel and the settings of gateway.env. Sourced, with the program in $whale.
#
# With $OLD_WHALE, gateway 3 is that program, as during an upgrade.
clients=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
export TMPDIR=${TMPDIR:-/var/tmp}
# shellcheck source=tests/support/cluster.sh
source "$clients/../support/cluster.sh"
readonly clients redis=$((port + 51))
export SENTINELS=127.0.0.1:$redis,127.0.0.1:$((redis + 1)),127.0.0.1:$((redis + 2))

gateway() { redis-cli -e -p $((port + 50 + $1)) "${@:2}"; } # NUMBER COMMAND...
is_ready() { [[ $(gateway "$1" sentinel peer) == *" ready "* ]]; } # NUMBER

start_gateway() { # NUMBER
  local program=${whale:?} settings
  [[ $1 != 3 ]] || program=${OLD_WHALE:-$whale}
  mapfile -t settings < <(grep '^WHALE_' "$clients/../../deploy/example/gateway.env")
  start "gateway-$1" env "${settings[@]}" "$program" redis --cluster "127.0.0.1:$port" \
    --port $((port + 50 + $1)) --sentinel-port $((port + 55 + $1)) --sentinel-peers "$SENTINELS"
  await is_ready "$1"
}

start_layout() {
  local number
  # shellcheck disable=SC2119  # the defaults are the subject
  start_coordinator
  for number in 1 2 3; do
    start_server $number --domain disk --pool-bytes 256MiB --fabric tcp \
      --fabric-listen "127.0.0.1:$((port + 20 + number))"
  done
  await "$whale" put greeting hello --cluster "127.0.0.1:$port"
  for number in 1 2 3; do start_gateway $number; done
}
