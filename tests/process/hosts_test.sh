#!/usr/bin/env bash
# The commands of docs/configuration.md for several machines, word for word: three servers on
# three hosts over TCP, the coordinator on the first, clients on a fourth. One
# host is cut off without a word and plugged in again. Then a server with another
# fabric is refused.
# Needs root, to make network namespaces; exits with 77 otherwise.
#
#   hosts_test.sh WHALE
coordinators=host1:7400
# These hosts stand for containers of one machine, which the status must notice.
export HOST_KERNEL=shared
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"

mapfile -t commands < <(sed -n \
  '/^## Try it without TLS/,/^## /s/^    host\([0-9]\)\$ /\1 /p' "$readme")
[[ ${#commands[@]} -eq 5 ]] || fail "docs/configuration.md has other commands"
for command in "${commands[@]:0:4}"; do
  start_line "${command%% *}" "${command#* }"
done
# The last one has a quoted argument.
until_ok "the cluster does not start" on 4 bash -c "${commands[4]#* }"
[[ $(client get greeting) == "hello, whale" ]] || fail "the value is lost"
grep -q "address=host1:7411" "$work/whale-serve-1.log" ||
  fail "server 1 does not tell others the name of its host"
grep -q "address=10.89.0.2:7411" "$work/whale-serve-2.log" ||
  fail "server 2 is not at the address that faces the coordinator"
client status | grep -q "servers 1, 2, 3 are in one zone, machine-" ||
  fail "servers on one machine are in different zones"
[[ $(stat -f -c %T "$work") == tmpfs ]] ||
  client status | grep -q "durability: survives power loss" ||
  fail "servers do not use their disks"

unplug 2
until_ok "server 2 is still a member" has_members 2
client put key "without server 2" >/dev/null || fail "no write without server 2"
plug_in 2
until_ok "server 2 does not come back" has_members 3
[[ $(client get key) == "without server 2" ]] || fail "the write is lost"
operations=2000
[[ ${WHALE_FULL_TESTS-} != 1 ]] || operations=20000
client bench ycsb --records 1000 --operations "$operations" --pipeline 8 --quiet \
  --verify >"$work/bench.log" 2>&1 || fail "the replicas differ"

refusal=$(on 4 whale get key --cluster $coordinators 2>&1)
[[ $refusal == *--allow-plaintext* ]] || fail "plaintext was not refused: $refusal"

client admin add-server 4 >/dev/null || fail "server 4 is not added"
refusal=$(on 4 timeout 60 whale serve --id 4 --dir "$work/4" --fabric shm \
  --coordinator $coordinators --allow-plaintext 2>&1)
[[ $? -eq 2 && $refusal == *"start it with --fabric tcp"* ]] ||
  fail "another fabric was not refused: $refusal"
echo "passed"
