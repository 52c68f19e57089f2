#!/usr/bin/env bash
# The commands of the systemd units, with the example configurations for three hosts,
# and with certificates and tokens made as docs/deploy.md says. One host is cut off
# and plugged in again.
# Needs root, to make network namespaces, and etcd; exits with 77 otherwise.
#
#   units_test.sh WHALE
coordinators=host1:7400,host2:7400,host3:7400
command -v etcd >/dev/null || { echo "skipped: needs etcd"; exit 77; }
# shellcheck disable=SC2034
names=(- host1 host2 host3)
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"
for line in "server:After=.*whale-coordinator" "coordinator:After=.*etcd" \
  {server,coordinator,redis}:StartLimitIntervalSec=0; do
  grep -q "^${line#*:}" "$deploy/systemd/whale-${line%%:*}.service" || fail "no $line"
done
# Debian's package has made a cluster of one in the default directory.
grep -qx ETCD_DATA_DIR=/var/lib/etcd/whale "$deploy/example/etcd" || fail "etcd would stay alone"
"$deploy/make_access.sh" "$work/access" host1 host2 host3 || fail "no certificates"
# Smaller than in the examples.
export WHALE_SHARDS=$SHARDS WHALE_SOCKET_GROUP=
export WHALE_TLS_CA=$work/access/ca.pem WHALE_TLS_CERT=$work/access/cert.pem
export WHALE_TLS_KEY=$work/access/key.pem
client() { # ARGUMENTS...
  on 4 env WHALE_TOKEN_FILE="$work/access/admin.token" WHALE_TIMEOUT="$(client_timeout)" \
    whale "$@" --cluster $coordinators
}
here() { # HOST FILE: the file as it is on the host
  sed "s|/etc/whale/whale.toml|$work/$1/whale.toml|; s|/etc/whale|$work/access|
    s|/var/lib/whale|$work/$1/whale|; s|/usr/bin/||" "$2"
}

for host in 1 2 3; do
  here $host "$deploy/example/host$host.toml" >"$work/$host/whale.toml"
  mapfile -t variables < <(here $host "$deploy/example/etcd" | grep '^ETCD' |
    sed "/_CLUSTER=/!s/host1/host$host/")
  start_on $host etcd-$host env "${variables[@]}" ETCD_DATA_DIR="$work/$host/etcd" etcd
  for unit in coordinator server redis; do
    read -ra command < <(here $host "$deploy/systemd/whale-$unit.service" |
      sed -n 's/^ExecStart=//p')
    start_on $host "$unit-$host" "${command[@]}"
  done
done
until_ok "the cluster does not start" client put greeting hello
until_ok "not all servers are members" has_members 3
redis() { # HOST ARGUMENTS...
  on "$1" redis-cli --no-auth-warning -a "$(<"$work/access/read-write.token")" "${@:2}"
}
gateway_works() { [[ $(redis 1 get greeting) == hello ]]; }
until_ok "the gateway does not serve" gateway_works
unplug 1
until_ok "host 1 is still needed" has_members 2
plug_in 1
until_ok "host 1 does not come back" has_members 3
[[ $(client get greeting) == hello ]] || fail "the value is lost"
echo "passed"
