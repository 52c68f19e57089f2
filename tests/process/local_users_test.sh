#!/usr/bin/env bash
# Users of one machine and a cluster without tokens: by default it serves the
# user who started it and root; with --socket-group also the group's members.
# Needs root, to become the others; exits with 77 otherwise.
#
#   local_users_test.sh WHALE
set -uo pipefail
[[ $(id -u) -eq 0 ]] || { echo "skipped: needs root"; exit 77; }
# shellcheck source=tests/support/cluster.sh
source "$(dirname "$0")/../support/cluster.sh"
failures=0
cases=0
# Where everybody can run it.
chmod 711 "$work"
whale=$work/whale
install -m 755 "$1" "$whale"

# A user of the system and the group that is its first.
as() { # USER COMMAND...
  local user=$1
  shift
  setpriv --reuid="$user" --regid="$(id -g "$user")" --init-groups -- "$@"
}

start_as() { # USER ARGUMENTS...
  local prefix=(setpriv --reuid="$1" --regid="$(id -g "$1")" --init-groups --)
  rm -rf "$work/data"
  install -d -m 700 -o "$1" "$work/data"
  start_dev --dir "$work/data" --shards 2 --pool-bytes 256MiB "${@:2}"
}

# expect NAME CODE REGEX USER ARGUMENTS...
expect() {
  local name=$1 code=$2 regex=$3 user=$4 output got
  shift 4
  output=$(as "$user" timeout 60 "$whale" "$@" --cluster "localhost:$port" \
    --timeout 50s 2>&1 </dev/null)
  got=$?
  cases=$((cases + 1))
  if [[ $got -ne $code ]] || ! grep -Eqi -- "$regex" <<<"$output"; then
    failures=$((failures + 1))
    printf 'FAILED %s\n  exit code %s, expected %s; output should match /%s/:\n%s\n' \
      "$name" "$got" "$code" "$regex" "${output:0:2000}"
  fi
}
refused() { # USER
  local why='serves user .* and root.* not user'
  expect "$1 may not look" 2 "$why" "$1" status
  expect "$1 may not read" 2 "$why" "$1" get key
  expect "$1 may not write" 2 "$why" "$1" put key stolen
  expect "$1 may not administer" 2 "$why" "$1" admin set-policy --min-replicas 1
  cases=$((cases + 1))
  if as "$1" test -w "$work/data/server-1/run/server-1.sock"; then
    failures=$((failures + 1))
    echo "FAILED $1 reaches the servers' sockets"
  fi
}
served() { # USER
  expect "$1 may write" 0 . "$1" put key "by $1"
  expect "$1 may read" 0 "by $1" "$1" get key
  expect "$1 may administer" 0 "in force" "$1" admin set-policy --min-replicas 2
}

# By default.
start_as root
served root
refused nobody
expect "nothing has changed" 0 "by root" root get key
stop dev

# As the package has it: the servers have a user of their own.
start_as daemon
served daemon
served root
refused nobody
stop dev

# A group is allowed.
start_as root --socket-group nogroup
served root
served nobody
refused daemon
stop dev

echo "$cases cases, $failures failed"
[[ $failures -eq 0 ]]
