#!/usr/bin/env bash
# Servers with one certificate and --fabric-ip: a name that leads to another server, a name
# that does not resolve, and a reported IP that is another server's. The servers are also
# given a coordinator of another store. Needs root; exits with 77 otherwise.
#
#   reported_ip_test.sh WHALE
coordinators=host1:7400 lease=30s
names=([3]="stale good")
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"
access=$work/access
"$deploy/make_access.sh" "$access" host1 host2 stale absent.invalid good || fail "no certificate"
export WHALE_DOMAIN=shm WHALE_TLS_CA=$access/ca.pem WHALE_TLS_CERT=$access/cert.pem \
  WHALE_TLS_KEY=$access/key.pem WHALE_TOKENS=$access/tokens WHALE_TOKEN_FILE=$access/admin.token

coordinate() { start_line "$1" "whale coordinator --store file:/var/tmp/store --host 0.0.0.0"; }
serve() { # HOST NAME IP
  start_line "$1" "whale serve --id $1 --dir /var/tmp/whale --coordinator host1:7400,host2:7400 \
    --fabric-listen 0.0.0.0:7411 --fabric-advertise $2 --fabric-ip $3"
}
coordinate 1
serve 1 stale 10.89.0.1
serve 2 absent.invalid 10.89.0.2
serve 3 good 10.89.0.1
until_ok "the servers do not reach each other" has_members 3
for key in {1..12}; do client put "key-$key" value >/dev/null || fail "a client does not reach a server"; done

names_the_cure() {
  error=$(on 4 whale get key --cluster 10.89.0.1:7400 --timeout 2s 2>&1)
  [[ $error == *"a name that the certificate has"* ]]
}
until_ok "no cure for a name that the certificate lacks" names_the_cure
[[ $error != *"whale dev"* && $error != *:7400*:7400*"gives no"* ]] || fail "$error"
# A new certificate can end that outage.
start_on 4 watch whale watch --cluster 10.89.0.1:7400 --timeout 2s
until_ok "a watch does not wait" grep "waiting for the cluster" "$work/watch.log"

coordinate 2
has_warning() { client status | grep "host1:7400 and host2:7400, which use different stores"; }
until_ok "no warning of the second store" has_warning
echo "passed"
