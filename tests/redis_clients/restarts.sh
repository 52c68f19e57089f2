#!/usr/bin/env bash
# Unmodified Redis clients in Sentinel mode must count exactly while the gateways of layout.sh
# are restarted in turn, three times each.
#
#   restarts.sh WHALE [CLIENT...]
#
# counters.sh has the clients.
# Needs `deploy/install_packages.sh --redis-clients`, and Node.js 26 with npm.
set -euo pipefail
[[ $# -gt 0 ]] || { echo "usage: $0 WHALE [CLIENT...]" >&2 && exit 2; }
whale=$(realpath "$1")
shift
# shellcheck source=tests/redis_clients/layout.sh
source "$(dirname "$0")/layout.sh"
# shellcheck source=tests/redis_clients/counters.sh
source "$clients/counters.sh"
[[ $# -gt 0 ]] || set -- "${COUNTERS[@]}"

build_counters
start_layout
for client; do start_counter "$client" start; done
all_continue "at its start" "$@"
for number in 1 2 3 1 2 3 1 2 3; do
  stop "gateway-$number" || fail "gateway $number has failed"
  start_gateway $number
  # Its peers must know it before the next one stops.
  await gateway $number sentinel masters
  all_continue "after the restart of gateway $number" "$@"
done

# A client has seen each number up to its last one, unless a write ran without its reply.
replies() { awk -v max="$2" '/^[0-9]+$/ && $1 <= max { n++ } END { print n + 0 }' "$logs/$1.log"; }
# shellcheck disable=SC2317  # retry_for calls it
has_seen_all() { [[ $(replies "$1" "$2") == "$2" ]]; } # CLIENT COUNT
failed=0
for client; do
  count=$(count_of "$client")
  if retry_for 10 has_seen_all "$client" "$count"; then
    echo "ok      $client: $count increments"
  else
    echo "FAILED  $client: $count increments, but $(replies "$client" "$count") replies"
    failed=1
  fi
  stop "$client" || true
done
exit "$failed"
