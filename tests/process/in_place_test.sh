#!/usr/bin/env bash
# A volume that is written from registered memory, on the fabrics shm and tcp; and
# the counters of the servers, whose delivery cells are volatile.
#
#   in_place_test.sh WHALE IN_PLACE_WRITER
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"

all_count() { # METRIC: its sum over the servers is above 0
  local server
  for server in 1 2 3; do
    curl -sf "http://127.0.0.1:$((port + 9 + server))/metrics"
  done | awk -v name="$1" '$1 == name { sum += $2 } END { exit sum == 0 }'
}

for fabric in shm tcp; do
  start_dev --dir "$work/$fabric" --fabric "$fabric" --domain disk \
    --redis-port 0 --pool-bytes 256MiB
  expect "in place on $fabric" 0 '^OK$' "$2" "$WHALE_CLUSTER"
  for metric in fetched_pieces stored_cells disk_written_bytes disk_page_bytes; do
    await all_count "whale_${metric}_total"
  done
  stop -INT dev
  rm -rf "${work:?}/$fabric"
done
finish
