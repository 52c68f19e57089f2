#!/usr/bin/env bash
# Bad input to the `whale` program and to a running cluster: every case must end
# with the right exit code and a message that names what is wrong, and the
# cluster must go on.
#
#   cli_test.sh WHALE
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"
export WHALE_TIMEOUT=60s

# ---------------------------------------------------------------- a cluster

start_dev --dir "$work/data"

expect "put" 0 '' "$whale" put key value
expect "get" 0 '^value$' "$whale" get key
expect "get of nothing" 1 'not|found|no such' "$whale" get nothing
expect "delete" 0 '' "$whale" delete key
expect "delete of nothing" 1 'not|found|no such' "$whale" delete key
expect "cas of an absent key" 0 '' "$whale" cas key 0 first
expect "cas that fails" 1 'version|compar' "$whale" cas key 12345 second
expect "cas with a version that is none" 2 '"x".*number' "$whale" cas key x second
expect "failed cas changed nothing" 0 '^first$' "$whale" get key
expect_sh "value from standard input" 0 '^piped$' \
  "printf piped | '$whale' put key - && '$whale' get key"
expect "json of put" 0 '' \
  bash -c "'$whale' put key value --json | jq -e '.version > 0 and .copies > 0'"
expect "json of get" 0 '' \
  bash -c "'$whale' get key --json | jq -e '.value == \"value\"'"
expect "put with a ttl" 0 '' "$whale" put --ttl 1h short value
expect "ttl" 0 '^(1h|5[0-9]m.*s)$' "$whale" ttl short
expect "json of ttl" 0 '' \
  bash -c "'$whale' ttl short --json | jq -e '.ttl_ms > 3500000'"
expect "put that keeps the ttl" 0 '' "$whale" put --keep-ttl short other
expect "kept ttl" 0 '^5[0-9]m' "$whale" ttl short
expect "another ttl" 0 '' "$whale" ttl short 24h
expect "changed ttl" 0 '^(24h|23h)' "$whale" ttl short
expect "no ttl any more" 0 '' "$whale" ttl short none
expect "ttl of a key that stays" 0 '^none$' "$whale" ttl short
expect "value after all that" 0 '^other$' "$whale" get short
expect "ttl of nothing" 1 'not' "$whale" ttl nothing
expect "ttl that is none" 2 '"soon".*duration' "$whale" put --ttl soon key value
expect "negative ttl" 2 '"-1s".*duration' "$whale" put --ttl=-1s key value
expect "ttl of zero" 2 '1 ms' "$whale" put --ttl 0s key value
expect "ttl beyond all years" 2 '10 years' "$whale" put --ttl 99999h key value
expect "json of status" 0 '' bash -c "'$whale' status --json | jq -e ."
expect "status" 0 'survives' "$whale" status
expect "json of doctor" 0 '' bash -c "'$whale' doctor --json | jq -e ."

expect "empty key" 2 'key' "$whale" put "" value
long_key=$(head -c 4097 /dev/zero | tr '\0' k)
expect "key over the limit" 2 '4096|4 ?KiB' "$whale" put "$long_key" value
expect "key at the limit" 0 '' "$whale" put "${long_key:1}" value
expect_sh "value over the limit" 2 '4194304|4 ?MiB' \
  "head -c 4194305 /dev/zero | '$whale' put key -"
expect_sh "value at the limit" 0 '' \
  "head -c 4194304 /dev/zero | '$whale' put key - &&
   test \$('$whale' get key | head -c 4194304 | wc -c) -eq 4194304"

printf 'a\tvalue\nno tab here\n' >"$work/bad.tsv"
expect "load of a file with a bad line" 2 'line 2' \
  "$whale" load "$work/bad.tsv"
expect "load of a file that is not there" 2 'absent.tsv' \
  "$whale" load "$work/absent.tsv"
printf 'tsv-key\ttsv\\tvalue\n' >"$work/good.tsv"
expect "load" 0 '' "$whale" load "$work/good.tsv"
# The second record comes only when the first has been written.
expect_sh "load of a pipe that pauses" 0 'loaded 2 records' \
  "{ printf 'piped\\t1\\n'; until '$whale' get piped >/dev/null 2>&1; do :; done
     printf 'piped\\t2\\n'; } | '$whale' load -"
expect "loaded" 0 'tsv.value' "$whale" get tsv-key
printf 'tsv-key\nno-such-key\n' >"$work/keys"
expect "dump of these keys" 0 '' \
  "$whale" dump --keys "$work/keys" "$work/dump.tsv"
expect "dumped" 0 '^tsv-key	tsv.tvalue$' cat "$work/dump.tsv"
printf '\xEF\xBB\xBFtsv-key\r\n' >"$work/windows-keys"
expect "dump of keys from Windows" 0 'dumped 1 records' \
  "$whale" dump --keys "$work/windows-keys" "$work/dump.tsv"
expect "a name asks for CSV" 0 'dumped 1 records' \
  "$whale" dump --keys "$work/keys" "$work/dump.csv"
expect "dumped with a header" 0 '^key,value,ttl_ms' cat "$work/dump.csv"
expect "a flag overrides the name" 0 '' \
  "$whale" dump --format tsv --keys "$work/keys" "$work/dump.csv"
expect "dumped as TSV" 0 '' cmp "$work/dump.tsv" "$work/dump.csv"
expect_sh "dump as CSV" 0 '^"tsv-key","tsv.value"' \
  "'$whale' dump --format csv --keys '$work/keys' -"
expect_sh "dump to standard output" 0 '^tsv-key	tsv.tvalue$' \
  "'$whale' dump --keys - - <'$work/keys'"
expect "dump of pools and keys at once" 2 '--pool.*--keys' \
  "$whale" dump --pool "$work/pool" --keys "$work/keys" "$work/dump.tsv"

expect "put with a prefix and a tab" 0 '' "$whale" put $'list/a\tb' value
expect "put with a ttl and a prefix" 0 '' "$whale" put --ttl 1h list/short value
expect "list with a prefix" 0 '^2$' \
  bash -c "'$whale' list --prefix list/ | wc -l"
expect "list escapes keys" 0 '^list/a.tb$' "$whale" list --prefix list/a
expect "list in json" 0 '' bash -c "'$whale' list --json --prefix list/short |
  jq -e '.key == \"list/short\" and .version > 0 and .value_bytes == 5'"
expect "list with a limit" 0 '^3$' bash -c "'$whale' list --limit 3 | wc -l"
expect "list of nothing" 0 '^0$' \
  bash -c "'$whale' list --prefix no-such-key | wc -l"
expect "list to a reader that goes" 0 '^1$' \
  bash -c "'$whale' list | head -1 | wc -l"
expect "prefix over the limit" 2 '4097 bytes' "$whale" list --prefix "${long_key}"
expect "dump of listed keys" 0 'dumped 2 records' bash -c \
  "'$whale' list --prefix list/ | '$whale' dump --keys - '$work/dump.tsv'"
expect "its lifetime" 0 '^list/short	value	..[0-9]+$' cat "$work/dump.tsv"
expect "dump of all keys" 0 'dumped [0-9]+ records' \
  "$whale" dump "$work/all.json"
expect_sh "the dump has all keys" 0 '^0$' \
  "echo \$((\$('$whale' list | wc -l) - \$(wc -l <'$work/all.json')))"
expect "delete before a load" 0 '' "$whale" delete list/short
expect "load of a dump" 0 'loaded' "$whale" load "$work/all.json"
expect "lifetime after a load" 0 '^(1h|5[0-9]m.*s)$' "$whale" ttl list/short

printf '\xEF\xBB\xBFPackage: a\r\nStatus: ok\r\n\r\nPackage: b\r\n' \
  >"$work/status"
expect "load of a dpkg file from Windows" 0 'loaded 2 records' \
  "$whale" load --format dpkg "$work/status"
expect "its first key" 0 '^Status: ok$' "$whale" get a
for value in '[a,b]' '{}' '%x' "it's" '++' ' '; do
  expect "the value $value" 0 '' "$whale" put key -- "$value"
  expect_sh "the value $value comes back" 0 '' \
    "[[ \$('$whale' get key) == \"$value\" ]]"
done

# Every command says when its output does not arrive.
for arguments in "get key" "get key --json" "put key v" "put key v --json" \
  "cas new-key 0 v" "delete new-key" "status" "status --json" \
  "status --stages" "status --watch" "load '$work/good.tsv'" \
  "load --json '$work/good.tsv'" "dump --keys '$work/keys' -" "dump -" \
  "list" "list --json" "scan" \
  "admin set-policy --window-bytes 32MiB" "admin declare-lost 0" \
  "admin declare-lost 0 --json" "bench ycsb --quiet" \
  "bench ycsb --quiet --json -"; do
  expect_sh "$arguments on a full disk" 2 \
    'cannot write standard output: no space left' "full_output '$whale' $arguments"
done

expect "port in use" 2 "$port|in use" \
  "$whale" dev --dir "$work/other" --port "$port"
expect "folder in use" 2 "$work/data|in use|lock" \
  "$whale" dev --dir "$work/data" --port $((port + 16))

# Garbage to every port that the cluster listens on.
hex_ports=$(awk '$4 == "0A" {split($2, a, ":"); print a[2]}' \
  /proc/net/tcp /proc/net/tcp6 2>/dev/null | sort -u)
garbage_ports=0
for hex in $hex_ports; do
  number=$((16#$hex))
  if [[ $number -ge $port && $number -lt $((port + 32)) ]]; then
    garbage_ports=$((garbage_ports + 1))
    for size in 1 100 100000; do
      head -c "$size" /dev/urandom 2>/dev/null >"/dev/tcp/127.0.0.1/$number" ||
        true
    done
    printf 'GET /nothing HTTP/1.1\r\n\r\n' >"/dev/tcp/127.0.0.1/$number" || true
  fi
done
expect "garbage went to the coordinator and the servers" 0 '' \
  test "$garbage_ports" -ge 4
expect "the cluster goes on" 0 '^first-after$' \
  bash -c "'$whale' put key first-after && '$whale' get key"
expect "every process goes on" 0 '' kill -0 "${pids[dev]}"

expect "metrics" 0 'whale_' bash -c "
  exec 3<>/dev/tcp/127.0.0.1/$((port + 10))
  printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3
  timeout 60 cat <&3"

stop -INT dev
expect "a clean stop" 0 '' test $? -eq 0

# ---------------------------------------------------------------- offline

pools=()
for server in 1 2 3; do pools+=(--pool "$work/data/server-$server/pool"); done
expect "offline dump" 0 '' "$whale" dump "${pools[@]}" "$work/pool.tsv"
expect "dumped offline" 0 '^tsv-key	tsv.tvalue$' cat "$work/pool.tsv"
expect "verify" 0 '' "$whale" log verify "$work/data/server-1/pool"
expect "verify of what is no pool" 2 'pool' "$whale" log verify "$whale"
expect "another number of replicas" 2 '3 replicas' \
  "$whale" dev --dir "$work/data" --port "$port" --replicas 5
expect "a pool larger than the memory" 2 'file system has' \
  "$whale" dev --port "$port" --pool-bytes 900GiB

# A /dev/shm as small as containers have it, where one can be made.
small_shm=(unshare --user --map-root-user --mount sh -c
  'mount -t tmpfs -o size=16m tmpfs /dev/shm && "$@"' sh)
if "${small_shm[@]}" true 2>/dev/null; then
  expect "/dev/shm too small" 0 'the data is in /var/tmp, because /dev/shm' \
    "${small_shm[@]}" "$whale" bench ycsb --dev --port "$port" --lease "$lease" --shards 1 \
    --records 10 --operations 10 --timeout 60s
fi
mv "$work/data/server-1/pool" "$work/own"
start_whale dev dev --port "$port" --lease "$lease" -- --dir "$work/data" --ring-slots 64
expect_sh "rings of another size than the cluster's" 0 'server 1 stopped' \
  "until grep 'rings of 64 slots' '$work/dev.log'; do sleep 0.05; done"
stop -INT dev
expect "a clean stop without server 1" 0 '' test $? -eq 0

finish
