#!/usr/bin/env bash
# Signals to every process that `whale dev` starts, and what is left in shared
# memory afterwards.
#
#   cli_signals_test.sh WHALE
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"

# ---------------------------------------------------------------- log rotation

# Variables for clients do not reach the servers.
WHALE_HOST=192.0.2.1 WHALE_TOKENS=none start_dev \
  --dir "$work/data" --redis-port $((port + 20))
children=$(pgrep -P "${pids[dev]}")
data_logs=$work/data/log
expect "a coordinator, three servers and a gateway" 0 '^5$' bash -c "wc -w <<<'$children'"
for log in "$data_logs"/*.log; do mv "$log" "$log.1"; done
# shellcheck disable=SC2086
kill -HUP $children
for name in coordinator server-1 server-2 server-3 redis; do
  expect_sh "the log of $name starts again" 0 'log reopened' \
    "until grep 'log reopened' '$data_logs/$name.log' 2>/dev/null; do sleep 0.05; done"
done
expect "the cluster goes on" 0 'version' "$whale" put key value
expect "with the same processes" 0 "^${children//$'\n'/ }\$" \
  bash -c "echo \$(pgrep -P ${pids[dev]})"

# ---------------------------------------------------------------- the end

# stop_by SIGNAL: `whale dev` ends in order, and takes everything with it.
stop_by() {
  local pid=${pids[dev]}
  stop "-$1" dev
  expect "a clean stop by $1" 0 '' test $? -eq 0
  expect_sh "no process left by $1" 1 '' "pgrep -f -- '[-]-coordinator $WHALE_CLUSTER '"
  expect_sh "nothing left in shared memory by $1" 1 '' \
    "ls /dev/shm /var/tmp | grep ^whale-dev-$pid-"
  expect "no ready file left by $1" 1 '' test -e "$work/ready/dev"
}
stop_by HUP
for signal in HUP QUIT; do
  start_dev
  expect_sh "data in shared memory" 0 '' "ls /dev/shm /var/tmp | grep ^whale-dev-${pids[dev]}-"
  stop_by "$signal"
done

# A server that crashes during the stop is an error. The signal stays pending
# while the server is paused.
ulimit -c 0
start_dev
server=$(pgrep -P "${pids[dev]}" -f 'serve --id 2 ')
kill -STOP "$server"
while grep -q '^State:.[^T]' /proc/"$server"/task/*/status; do sleep 0.05; done
kill -ABRT "$server"
kill -INT "${pids[dev]}"
until grep -q 'stopping' "$work/dev.log"; do sleep 0.05; done
kill -CONT "$server"
stop -INT dev
expect "a crash during the stop is an error" 0 '' test $? -eq 2
expect "the error names the server" 0 'server 2 failed while it stopped .signal 6' \
  cat "$work/dev.log"

# What was started by nohup outlives its terminal.
trap '' HUP
start_dev
trap - HUP
kill -HUP "${pids[dev]}"
expect "a cluster started by nohup goes on" 0 '' "$whale" put key value
killed=${pids[dev]}

# What a killed run left in shared memory goes at the next start; nothing else
# does.
foreign=/dev/shm/whale-dev-cli-test-$$
mkdir "$foreign"
stop -KILL dev 2>/dev/null
expect_sh "left-overs of a killed run" 0 '' "ls /dev/shm /var/tmp | grep ^whale-dev-$killed-"
# The killed run's children end with it, but not at the same instant: until
# then their ports are in use.
until try_dev || ! grep -q 'in use' "$work/dev.log"; do :; done
expect_sh "left-overs are gone" 1 '' "ls /dev/shm /var/tmp | grep ^whale-dev-$killed-"
expect "what is not the project's stays" 0 '' test -d "$foreign"
stop_by INT
rmdir "$foreign"

finish
