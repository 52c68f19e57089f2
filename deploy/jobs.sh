#!/usr/bin/env bash
# Prints how many jobs may run at once, by the cores, the available memory, and the limits
# of this process's cgroups. That is at least 1.
#
#   deploy/jobs.sh                  compilers: one for each core and 2,000 MiB
#   deploy/jobs.sh PER_CORE MIB     other jobs
set -euo pipefail
if [[ $# -gt 0 && ! $* =~ ^[1-9][0-9]*\ [1-9][0-9]*$ ]]; then
  sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$0" >&2
  exit 2
fi
readonly PER_CORE=${1-1} JOB_BYTES=$((${2-2000} << 20)) ROOT=${WHALE_TEST_ROOT-}
count=$((PER_CORE * $(nproc)))

at_most() { count=$(($1 < count ? $1 : count)); }

# Reads the files of both versions of cgroups. Without a limit, they have "max" or -1.
apply_limits() { # directory
  local bytes quota period
  bytes=$(cat "$1"/memory.{max,limit_in_bytes} 2>/dev/null || true)
  if [[ $bytes == [0-9]* ]]; then at_most $((bytes / JOB_BYTES)); fi
  read -r quota period < <(cat "$1"/cpu.{max,cfs_quota_us,cfs_period_us} 2>/dev/null | xargs)
  if [[ $quota == [0-9]* ]]; then at_most $((PER_CORE * ((quota + period - 1) / period))); fi
}

available_kib=$(awk '$1 == "MemAvailable:" { print $2 }' "$ROOT/proc/meminfo" 2>/dev/null || true)
[[ -z $available_kib ]] || at_most $((available_kib * 1024 / JOB_BYTES))
# The limit may be that of any parent. A container may see its own cgroup as the top.
while IFS=: read -r _ controllers path; do
  while apply_limits "$ROOT/sys/fs/cgroup/$controllers$path"; [[ $path == */* ]]; do
    path=${path%/*}
  done
done < <(grep -E '^0::|[:,](cpu|memory)[:,]' "$ROOT/proc/self/cgroup" 2>/dev/null)
echo $((count > 0 ? count : 1))
