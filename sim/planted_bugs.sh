#!/usr/bin/env bash
# Checks that every planted bug is found, and prints what found it. Needs a build with
# -DWHALE_PLANTED_BUGS=ON.
#
#   planted_bugs.sh BUILD [BUG...]
#
# planted_bugs.txt has one of these lines for each bug:
#
#   BUG: test PROGRAM FILTER    this test must fail
#   BUG: seeds COUNT FLAG...    one of the first COUNT seeds that whale_sim runs with
#                               these flags must fail; COUNT is at most 20
#
# Whatever fails must pass without the bug. No line names a seed, so that all still hold
# after a change of timing. WHALE_SIM_SHIFT=N makes such a change.
set -uo pipefail
if [[ ! -x ${1-}/sim/whale_sim ]]; then
  sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$0" >&2
  exit 2
fi
known=$(dirname "${BASH_SOURCE[0]}")/planted_bugs.txt
export known build=$1 sim=$1/sim/whale_sim
shift

missed() { # bug why
  echo "$1: NOT FOUND: $2"
  exit 1
}

find_by_test() { # bug program filter
  local run=(timeout 600 "$build/$2" "--gtest_filter=$3" --gtest_fail_fast)
  "${run[@]}" &>/dev/null || missed "$1" "$2 $3 fails without it, too"
  if { WHALE_PLANTED_BUG=$1 "${run[@]}"; } &>/dev/null; then missed "$1" "$2 $3 passes"; fi
  echo "$1: test $2 $3"
}

find_by_seeds() { # bug count flags...
  local output seed
  [[ $2 -le 20 ]] || missed "$1" "a bug that needs more than 20 seeds needs a test"
  # With some bugs a client collects replies for ever. The simulator then crashes at this
  # limit and names the seed, before the machine runs out of memory.
  ulimit -v $((2 << 20))
  if output=$(WHALE_PLANTED_BUG=$1 "$sim" --seeds 1..1000000 --count "${@:2}" 2>&1); then
    missed "$1" "$2 seeds pass"
  fi
  [[ $output =~ whale_sim\ --seed\ ([0-9]+) ]] || missed "$1" "$output"
  seed=${BASH_REMATCH[1]}
  "$sim" --seed "$seed" "${@:3}" &>/dev/null || missed "$1" "seed $seed fails without it, too"
  echo "$1: seed $seed"
}

find_bug() { # bug
  local words
  mapfile -t words < <(sed -n "s/^$1: //p" "$known" | xargs printf '%s\n')
  [[ ${words[0]} =~ ^(test|seeds)$ ]] || missed "$1" "$known has no line for it"
  "find_by_${words[0]}" "$1" "${words[@]:1}"
}
export -f missed find_by_test find_by_seeds find_bug

if [[ $# -gt 0 ]]; then printf '%s\n' "$@"; else grep -o '^[a-z][^:]*' "$known"; fi |
  xargs -P "$(nproc)" -I{} bash -c 'find_bug {}'
