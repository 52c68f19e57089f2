# shellcheck shell=bash disable=SC2034,SC2154
# What shared memory allows, for bench/compare.sh. The program whale_floor
# (bench/floor) has as many processes as Whale, sleeps as Whale does, and does
# nothing but the copies: client to primary, into three logs, a cell for each
# backup, and the answer. `harness` is the load generator alone, on a store that
# answers at once. Its cost is in Whale's figures and not in the floor's.
readonly promise='three processes have a copy of the value'

check_store() { needs_floor; }

store_version() { echo "of this machine"; }
store_title() { echo "the floor of this machine"; }

measure_store() { # repetition
  # As short as Whale's runs would say little: the floor is so much faster.
  run_floor "$work/$1.floor.put32.json" 32 $((5 * operations))
  [[ $runs == all ]] || return 0
  run_floor "$work/$1.floor.put1.json" 1 $((5 * latency_operations))
  run_floor "$work/$1.floor_written_back.put32.json" 32 $((5 * operations)) \
    --write-back
  run_floor "$work/$1.floor_written_back.put1.json" 1 \
    $((5 * latency_operations)) --write-back
  run_driver "$work/$1.harness.put32.json" run w 32 "$operations" --store none
}
