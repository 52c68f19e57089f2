#!/usr/bin/env bash
# Clients that reach the servers by other addresses than the servers do each other:
# servers are in two networks, and the client in one of them.
# Needs root, to make network namespaces; exits with 77 otherwise.
#
#   client_address_test.sh WHALE
coordinators=10.90.0.1:7400
lease=10s
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"
for host in $(seq "$HOSTS"); do
  on "$host" ip address add "10.90.0.$host/24" dev eth0
done
on 4 ip address del 10.89.0.4/24 dev eth0

start_line 1 "whale coordinator --store file:/var/tmp/store --host 0.0.0.0 --allow-plaintext"
serve() { # HOST ARGUMENTS...
  start_line "$1" "whale serve --id $1 --dir /var/tmp/whale --domain shm \
    --coordinator 10.89.0.1:7400 --allow-plaintext \
    --fabric-listen 0.0.0.0:7411 --fabric-advertise 10.89.0.$1 ${*:2}"
}
serve 1 --fabric-advertise-clients 10.90.0.1
serve 2 --fabric-advertise-clients 10.90.0.2:7411
serve 3 --fabric-advertise-clients 10.90.0.3
until_ok "the client reaches no server" client put key value
until_ok "not all servers are members" has_members 3
client doctor --pool-bytes 1MiB | grep -c "has it, answers in" | grep -qx 3 ||
  fail "the client does not reach every server"

refusal=$(on 4 whale serve --id 9 --dir "$work/9" --fabric shm --coordinator \
  "$coordinators" --allow-plaintext --fabric-advertise-clients host 2>&1)
[[ $? -eq 2 && $refusal == *"is for clients over tcp"* ]] ||
  fail "an address for clients on shm was not refused: $refusal"
echo "passed"
