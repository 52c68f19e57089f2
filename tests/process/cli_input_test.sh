#!/usr/bin/env bash
# Bad input to the `whale` program without a cluster: every case must end with
# exit code 2 and a message that names what is wrong.
#
#   cli_input_test.sh WHALE
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"
# Each command, with the arguments that it needs.
commands=(dev serve coordinator "put k v" "get k" "delete k" "cas k 0 v" status
  "load file" "dump file" "backup dir" "restore dir" doctor
  "bench ycsb" "bench persist" "log dump file" "log verify file" "admin add-server 1" "admin remove-server 1"
  "admin drain 1" "admin replace-server 1 2" "admin move-shard 0 1 2"
  "admin set-policy" "admin declare-lost 0")

# ---------------------------------------------------------------- command line

expect "version" 0 '^whale [0-9]+\.[0-9]+' "$whale" --version
expect "help" 0 'usage' "$whale" --help
for command in "${commands[@]}"; do
  read -r -a words <<<"$command"
  expect "help of $command" 0 '--help' "$whale" "${words[@]}" --help
done
expect "no command" 2 '^  put ' "$whale"
expect "only a group" 2 '^  drain ' "$whale" admin
expect "help as a command" 0 '--ttl' "$whale" help put
expect "version as a command" 0 '^whale [0-9]+\.[0-9]+' "$whale" version
expect "a command of Redis" 2 'write: whale put;' "$whale" set k v
expect "an abbreviation" 2 'nearest is "delete"' "$whale" del k
expect "no guess" 2 'no command "frobnicate"; see' "$whale" frobnicate
expect "a command of another group" 2 'write: whale status;' "$whale" admin status
expect "a command without its group" 2 'write: whale admin drain;' "$whale" drain 1
expect "a flag before its command" 2 'belongs after the command: whale get --cluster' \
  "$whale" --cluster "$WHALE_CLUSTER" get k
expect "the beginning of a flag" 2 'nearest is --token-file' "$whale" get k --token abc
expect "--cluster for a server" 2 'coordinator: .*nonsense' "$whale" serve --cluster nonsense
expect "both of its names" 2 'another name for --coordinator' \
  "$whale" serve --cluster a:1 --coordinator b:1
expect "the syntax of a URL" 2 'redis://\[USER:PASSWORD@\]HOST' "$whale" load redis://host:port
expect "unknown flag" 2 'no flag --replcas.*--replicas' \
  "$whale" dev --replcas 3
expect "missing argument" 2 'key' "$whale" get
expect "superfluous argument" 2 'too|many|extra|expect' \
  "$whale" get one two three
expect "count that is none" 2 'replicas' "$whale" dev --replicas many
expect "count out of bounds" 2 'replicas' "$whale" dev --replicas 0
expect "unknown workload" 2 'workload' "$whale" bench ycsb --workload z

printf 'replcas = 3\n' >"$work/unknown.toml"
expect "unknown configuration key" 2 'replcas' \
  "$whale" dev --config "$work/unknown.toml"
printf 'replicas = \n' >"$work/syntax.toml"
expect "configuration that is no TOML" 2 'syntax.toml' \
  "$whale" dev --config "$work/syntax.toml"
expect "configuration that is not there" 2 'absent.toml' \
  "$whale" dev --config "$work/absent.toml"
expect "bad value in the environment" 2 'WHALE_REPLICAS' \
  env WHALE_REPLICAS=many "$whale" dev

expect "cluster that is not there" 2 "$port" "$whale" get key --timeout 1s
expect "address that is none" 2 'nonsense' \
  "$whale" get key --cluster nonsense --timeout 1s

expect "a value that begins with a dash" 2 'write: whale put -- k -x;' \
  "$whale" put k -x
expect "a value like a flag" 2 'write: whale put --json -- k --y=z;' \
  "$whale" put --json k --y=z
expect "a key that begins with a dash" 2 'write: whale get -- -k;' \
  "$whale" get -k
expect "a file that begins with a dash" 2 "write: whale load -- '-my file';" \
  "$whale" load "-my file"
expect "a negative number" 2 '"-1" is not a whole number' \
  "$whale" admin drain -1

# ---------------------------------------------------------------- environment

for variable in WHALE_PORT WHALE_HTTP_PORT; do
  expect "the port of a service named like the program" 2 \
    "ignored the environment variable $variable=tcp" \
    env "$variable=tcp://10.0.0.1:7400" "$whale" coordinator
  expect "is no port of the coordinator" 2 'no configuration store' \
    env "$variable=tcp://10.0.0.1:7400" "$whale" coordinator
done
expect "a port that is none" 2 'WHALE_PORT.*"many"' \
  env WHALE_PORT=many "$whale" coordinator

# ---------------------------------------------------------------- addresses

for address in nonsense 127.0.0.1 host:0 host:99999 ::1 ::1:7400 \
  http://host:7400 a:1,b; do
  expect "$address as a cluster" 2 'is not HOST:PORT; ' \
    "$whale" get key --cluster "$address"
  expect "$address as a coordinator" 2 'is not HOST:PORT; ' \
    "$whale" serve --id 1 --dir "$work/none" --coordinator "$address"
  expect "$address advertised" 2 'is not HOST:PORT; ' \
    "$whale" coordinator --advertise "$address"
done
for address in host host:0 ::1:7400 host:7400/path; do
  expect "$address in etcd" 2 'is not HOST:PORT; ' \
    "$whale" coordinator --port "$port" --store "etcd:http://$address"
done
for host in host:7400 http://host '*' ''; do
  expect "'$host' as a host" 2 'is not a host; ' \
    "$whale" coordinator --host "$host"
done
expect "no address" 2 'no address is given' "$whale" status --cluster ""

# A coordinator listens on ::1 however that is written.
if grep -q '^0*1 ' /proc/net/if_inet6 2>/dev/null; then
  for host in ::1 '[::1]'; do
    start_coordinator --host "$host"
    await grep ' serving ' "$work/coordinator.log"
    expect "a coordinator on $host" 0 'not formed yet' \
      "$whale" status --cluster "[::1]:$port"
    stop coordinator
    expect "its end" 0 '' test $? -eq 0
  done
fi

# ---------------------------------------------------------------- unreadable files

folder="cannot read $work: is a directory"
for command in "${commands[@]}"; do
  read -r -a words <<<"$command"
  expect "$command with its configuration in a folder" 2 "$folder" \
    "$whale" "${words[@]}" --config "$work"
done
expect "configuration from a folder in the environment" 2 "$folder" \
  env WHALE_CONFIG="$work" "$whale" status
expect "load of a folder" 2 "$folder" "$whale" load "$work"
expect "keys from a folder" 2 "$folder" "$whale" dump --keys "$work" "$work/out"
expect "a token from a folder" 2 "$folder" "$whale" status --token-file "$work"
expect "tokens from a folder" 2 "$folder" "$whale" coordinator --port "$port" \
  --store "file:$work/store" --tokens "$work"
expect "certificates from a folder" 2 "$folder" "$whale" status \
  --tls-ca "$work" --tls-cert "$work" --tls-key "$work"
expect "a pool that is a folder" 2 "$work.*directory" "$whale" log verify "$work"
expect "a dump of a folder" 2 "$work.*directory" \
  "$whale" dump --pool "$work" "$work/out"
expect_sh "a value from a folder" 2 \
  'cannot read standard input: is a directory' "'$whale' put key - <'$work'"
expect_sh "a value from nowhere" 2 \
  'cannot read standard input: bad file descriptor' "'$whale' put key - <&-"

printf '\xEF\xBB\xBFreplcas = 3\r\n' >"$work/windows.toml"
expect "configuration from Windows" 2 'windows.toml:1: unknown key "replcas"' \
  "$whale" dev --config "$work/windows.toml"
printf '\xEF\xBB\xBFreplcas = 3\r\n' | iconv -f UTF-8 -t UTF-16LE >"$work/utf16.toml"
expect "configuration in UTF-16" 2 'utf16.toml:1: unknown key "replcas"' \
  "$whale" dev --config "$work/utf16.toml"
printf '\n' >>"$work/utf16.toml"
expect "half a character of UTF-16" 2 'utf16.toml: line 2 is not valid UTF-16' \
  "$whale" dev --config "$work/utf16.toml"
printf 'read-only 0123456789abcdef\n' >"$work/tokens"
expect "all tokens instead of one" 2 'must hold one token' \
  "$whale" status --token-file "$work/tokens"
printf 'gr\xC3\xBC\xC3\x9Fe-0123456789\n' >"$work/token"
expect "a token that is none" 2 'characters that no token has' \
  "$whale" status --token-file "$work/token"

# ---------------------------------------------------------------- output

for arguments in --help --version "get --help" doctor "doctor --json"; do
  expect_sh "$arguments on a full disk" 2 \
    'cannot write standard output: no space left' "full_output '$whale' $arguments"
  expect_sh "$arguments without output" 2 \
    'cannot write standard output: bad file' "'$whale' $arguments >&-"
  expect_sh "$arguments into a closed pipe" 141 '^$' \
    "unread_output '$whale' $arguments"
  expect_sh "$arguments into a closed pipe, which is no signal" 2 '^$' \
    "trap '' PIPE; unread_output '$whale' $arguments"
done

# ---------------------------------------------------------------- dumps

# A dump that fails leaves the last good one.
echo good >"$work/dump"
printf 'key\n' >"$work/keys"
expect "dump without a cluster" 2 "$port" \
  "$whale" dump --keys "$work/keys" --timeout 100ms "$work/dump"
expect "dump of a pool that is not there" 2 'no such file' \
  "$whale" dump --pool "$work/none" "$work/dump"
expect "dump onto its own keys" 2 'cannot be written as well' \
  "$whale" dump --keys "$work/keys" "$work/keys"
ln "$work/keys" "$work/same-keys"
expect "dump onto its own keys by another name" 2 'cannot be written as well' \
  "$whale" dump --keys "$work/keys" "$work/same-keys"
expect "the last good dump stays" 0 '^good$' cat "$work/dump"
expect "the keys stay" 0 '^key$' cat "$work/keys"
expect_sh "nothing is left beside it" 0 '^0$' "ls '$work' | grep -c new || true"

# ---------------------------------------------------------------- backups

expect "restore from a folder without backups" 2 'has no complete backup' \
  "$whale" restore "$work"
expect "restore from a file" 2 'cannot read .*/keys: not a directory' \
  "$whale" restore "$work/keys"
expect "verify of a folder that is not there" 2 'has no complete backup' \
  "$whale" backup --verify "$work/none"
expect "backup without a cluster" 2 "$port" \
  "$whale" backup --timeout 100ms "$work/backup"
expect_sh "no folder is made for it" 0 '' "! test -e '$work/backup'"

finish
