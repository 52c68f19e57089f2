#!/bin/bash
# Rehearses "Restore after a disaster" of docs/backups.md on this machine, with `whale dev`
# in place of your hosts. Needs `whale` on the PATH, and takes no arguments.
set -euo pipefail
if [[ $# -gt 0 ]]; then
  sed -n '2,3s/^# //p' "$0"
  [[ $1 == --help || $1 == -h ]] && exit
  exit 2
fi

# An operator's shell names the deployed cluster, which may run on this machine's usual ports.
unset "${!WHALE_@}"
export WHALE_PORT=7700 WHALE_CLUSTER=127.0.0.1:7700 WHALE_REDIS_PORT=0
cluster='' work=$(mktemp -d)
cd "$work"

fail() { echo "The drill has failed: $*" >&2; exit 2; }
step() { printf '\n== %s\n' "$*"; }
show() { echo "\$ $*"; "$@"; }
expect_exit_2() {
  local code=0
  "$@" || code=$?
  [[ $code -eq 2 ]] || fail "the exit code is $code, not 2"
}
scheduled_backup() { show whale backup backups --full-every 7d --keep-full 4; }

start_cluster() { # FLAG...
  echo "\$ whale dev $*"
  : >dev.log
  whale dev "$@" >>dev.log 2>&1 &
  cluster=$!
  # A status would not do: if the port is taken, another cluster would reply, and get our writes.
  until grep -q Ctrl-C dev.log; do
    kill -0 "$cluster" 2>/dev/null || fail "$(cat dev.log)"
    sleep 0.1
  done
  show whale status --wait-whole
}
stop_cluster() {
  if [[ -n $cluster ]] && kill "$cluster" 2>/dev/null; then wait "$cluster" || true; fi
  cluster=''
}
trap 'stop_cluster; rm -rf "$work"' EXIT

step "A cluster is backed up, and then lost."
start_cluster
show whale put greeting hello
scheduled_backup
stop_cluster

step "1. Check the backups. Note the number of keys, and the first version."
show whale backup backups --list 2>&1 | tee list
show whale backup backups --verify

step "2. Create the new cluster with that version, and keep its clients away."
start_cluster --first-version "$(grep -oP -e '--first-version \K[0-9]+' list)"

step "3. Restore. Here a scheduled backup of the empty cluster comes first, so you must choose."
expect_exit_2 scheduled_backup
expect_exit_2 show whale restore backups
show whale restore backups/full-000001-* --backup 1

step "4. Read keys that you know. Then back up, and let the clients in."
show whale scan --prefix greeting
[[ $(whale get greeting) == hello ]] || fail "the key was not restored"
scheduled_backup
step "The drill has passed."
