#!/usr/bin/env bash
# Every planted bug must be found. Searches for as many at once as there are
# processors, and prints what found each. Needs a build with
# -DWHALE_PLANTED_BUGS=ON.
#
#   planted_bugs.sh BUILD [SEEDS [BUG...]]
#
# planted_bugs.txt says what found each bug last time: a seed of the simulator, or
# a test. That runs first. If it finds nothing any more, the simulator runs SEEDS
# seeds. Whatever fails must pass without the bug. Bugs named volume-* are looked for
# in the scenarios of volumes, batch-* in those with transfers, split-* in those with splits.
set -uo pipefail
known=$(dirname "${BASH_SOURCE[0]}")/planted_bugs.txt
export known
export build=$1
export sim=$build/sim/whale_sim
export seeds=${2:-300}
shift
[[ $# -eq 0 ]] || shift

find_bug() { # name
  local output code=0 seed program filter run_sim=("$sim")
  [[ $1 != volume-* ]] || run_sim+=(--volumes)
  [[ $1 != batch-* ]] || run_sim+=(--transfers)
  [[ $1 != split-* ]] || run_sim+=(--splits)
  read -r program filter < <(sed -n "s/^$1: test //p" "$known")
  if [[ -n $program ]]; then
    local run=("$build/$program" "--gtest_filter=$filter" --gtest_brief=1)
    if ! "${run[@]}" >/dev/null 2>&1; then
      echo "$1: NOT FOUND: $program $filter fails without it, too"
      return 1
    fi
    if ! WHALE_PLANTED_BUG=$1 "${run[@]}" >/dev/null 2>&1; then
      echo "$1: test $program $filter"
      return 0
    fi
  fi
  seed=$(sed -n "s/^$1: seed \([0-9]*\).*/\1/p" "$known")
  if [[ -n $seed ]]; then
    output=$(WHALE_PLANTED_BUG=$1 "${run_sim[@]}" --seeds "$seed..$seed" 2>&1)
    code=$?
  fi
  if [[ $code -eq 0 ]]; then
    output=$(WHALE_PLANTED_BUG=$1 "${run_sim[@]}" --seeds "1..$seeds" 2>&1)
    code=$?
  fi
  if [[ $code -eq 0 ]]; then
    echo "$1: NOT FOUND in $seeds seeds"
    return 1
  fi
  seed=$(sed -n 's/.*whale_sim --seed \([0-9]*\) .*/\1/p' <<<"$output" | head -1)
  if [[ $code -gt 3 || -z $seed ]]; then
    echo "$1: the run failed: $output"
    return 1
  fi
  if ! "${run_sim[@]}" --seed "$seed" >/dev/null 2>&1; then
    echo "$1: NOT FOUND: seed $seed fails without it, too"
    return 1
  fi
  echo "$1: seed $seed (exit code $code)"
}
export -f find_bug

if [[ $# -gt 0 ]]; then printf '%s\n' "$@"; else "$sim" --list-bugs; fi |
  xargs -P "$(nproc)" -I{} bash -c 'find_bug {}'
