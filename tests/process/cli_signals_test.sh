#!/usr/bin/env bash
# Signals to every process that `whale dev` starts, and what is left in shared
# memory afterwards.
#
#   cli_signals_test.sh WHALE
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"
port=$("$(dirname "$0")/../reserve_ports.py" $$) || exit
export WHALE_CLUSTER=127.0.0.1:$port

# ---------------------------------------------------------------- log rotation

# Variables for clients do not reach the servers.
WHALE_HOST=192.0.2.1 WHALE_TOKENS=none start_cluster "$port" \
  --dir "$work/data" --redis-port $((port + 20)) || cat "$work/dev.log"
until grep -q 'Ctrl-C' "$work/dev.log"; do sleep 0.05; done
children=$(pgrep -P "$dev_pid")
logs=$work/data/log
expect "a coordinator, three servers and a gateway" 0 '^5$' bash -c "wc -w <<<'$children'"
for log in "$logs"/*.log; do mv "$log" "$log.1"; done
# shellcheck disable=SC2086
kill -HUP $children
for name in coordinator server-1 server-2 server-3 redis; do
  expect_sh "the log of $name starts again" 0 'log reopened' \
    "until grep 'log reopened' '$logs/$name.log' 2>/dev/null; do sleep 0.05; done"
done
expect "the cluster goes on" 0 'version' "$whale" put key value
expect "with the same processes" 0 "^${children//$'\n'/ }\$" \
  bash -c "echo \$(pgrep -P $dev_pid)"

# ---------------------------------------------------------------- the end

# stop_by SIGNAL: `whale dev` ends in order, and takes everything with it.
stop_by() {
  local pid=$dev_pid
  kill "-$1" "$pid"
  wait "$pid"
  expect "a clean stop by $1" 0 '' test $? -eq 0
  dev_pid=
  expect_sh "no process left by $1" 1 '' "pgrep -f -- '[-]-coordinator $WHALE_CLUSTER '"
  expect_sh "nothing left in shared memory by $1" 2 '' \
    "ls -d /dev/shm/whale-dev-$pid-*"
  expect "no ready file left by $1" 1 '' test -e "$work/ready"
}
stop_by HUP
for signal in HUP QUIT; do
  start_cluster "$port" --ready-file "$work/ready" || cat "$work/dev.log"
  expect_sh "data in shared memory" 0 '' "ls -d /dev/shm/whale-dev-$dev_pid-*"
  until [[ -e $work/ready ]]; do sleep 0.05; done
  stop_by "$signal"
done

# A server that crashes during the stop is an error. The signal stays pending
# while the server is paused.
ulimit -c 0
start_cluster "$port" --ready-file "$work/ready" || cat "$work/dev.log"
until [[ -e $work/ready ]]; do sleep 0.05; done
server=$(pgrep -P "$dev_pid" -f 'serve --id 2 ')
kill -STOP "$server"
while grep -q '^State:.[^T]' /proc/"$server"/task/*/status; do sleep 0.05; done
kill -ABRT "$server"
kill -INT "$dev_pid"
until grep -q 'stopping' "$work/dev.log"; do sleep 0.05; done
kill -CONT "$server"
stop_cluster
expect "a crash during the stop is an error" 0 '' test $? -eq 2
expect "the error names the server" 0 'server 2 failed while it stopped .signal 6' \
  cat "$work/dev.log"

# What was started by nohup outlives its terminal.
trap '' HUP
start_cluster "$port" || cat "$work/dev.log"
trap - HUP
kill -HUP "$dev_pid"
expect "a cluster started by nohup goes on" 0 '' "$whale" put key value
killed=$dev_pid

# What a killed run left in shared memory goes at the next start; nothing else
# does.
foreign=/dev/shm/whale-dev-cli-test-$$
mkdir "$foreign"
kill -KILL "$killed"
wait "$killed" 2>/dev/null
expect_sh "left-overs of a killed run" 0 '' "ls -d /dev/shm/whale-dev-$killed-*"
# The killed run's children end with it, but not at the same instant: until
# then their ports are in use.
until start_cluster "$port" || ! grep -q 'in use' "$work/dev.log"; do :; done
expect_sh "left-overs are gone" 2 '' "ls -d /dev/shm/whale-dev-$killed-*"
expect "what is not the project's stays" 0 '' test -d "$foreign"
stop_by INT
rmdir "$foreign"

finish
