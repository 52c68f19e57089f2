#!/usr/bin/env bash
# Certificates that are about to expire are reported, and are replaced, with their CA,
# under a running coordinator, server and gateway. Those keep their processes while
# their peers restart, so each must both accept and connect with the new files.
#
#   renewal_test.sh WHALE
set -euo pipefail
whale=$(realpath "$1")
top=$(realpath "$(dirname "$0")/../..")
# shellcheck source=tests/support/cluster.sh
source "$(dirname "$0")/../support/cluster.sh"
cd "$work"

launch() { # NAME
  local id=${1#server-}
  case $1 in
    coordinator) start_coordinator --tokens old/tokens ;;
    gateway) start gateway "$whale" redis --tls --port $((port + 8)) ;;
    *) start_server "$id" --zone "$id" --fabric tcp --shards 1 --pool-bytes 128MiB \
      --fabric-listen "127.0.0.1:$((port + 20 + id))" ;;
  esac
}
restart() { # NAME
  stop "$1" || fail "$1 did not stop cleanly"
  launch "$1"
}
status_has() { "$whale" status "${@:2}" | grep -E "$1"; }
status_is_calm() { "$whale" status >status.log && ! grep certificate status.log; }
metrics_have() { # PORT_OFFSET REGEX
  curl -s --noproxy '*' "http://127.0.0.1:$((port + $1))/metrics" | grep -E "$2"
}
gateway_puts() { # VALUE
  [[ $(REDISCLI_AUTH=$(<old/read-write.token) redis-cli -p $((port + 8)) --tls \
    --cacert live/ca.pem --cert live/cert.pem --key live/key.pem set key "$1") == OK ]]
}
is_healthy() { timeout 10 "$whale" status --wait-whole --interval 100ms; }

"$top/deploy/make_access.sh" old localhost
"$top/deploy/make_access.sh" new localhost
# A certificate for two days.
openssl x509 -x509toreq -in old/cert.pem -key old/key.pem -copy_extensions copy |
  openssl x509 -req -CA old/ca.pem -CAkey old/ca-key.pem -copy_extensions copy -days 2 -out short.pem
mv short.pem old/cert.pem
cp -r old live
export WHALE_CLUSTER=127.0.0.1:$port WHALE_TOKEN_FILE=old/admin.token
export WHALE_TLS_CA=live/ca.pem WHALE_TLS_CERT=live/cert.pem WHALE_TLS_KEY=live/key.pem
for name in coordinator server-{1,2,3} gateway; do launch "$name"; done
until_ok "the cluster does not start" gateway_puts before

until_ok "no warning of the servers" status_has "certificate of servers 1, 2, 3 expires on"
until_ok "no warning of the coordinator" status_has "certificate of the leading coordinator expires"
until_ok "no warning in the gateway's log" grep "certificate of this process expires" gateway.log
expiry=$(date +%s -d "$(openssl x509 -in live/cert.pem -noout -enddate | cut -d= -f2)")
for offset in 9 10; do
  until_ok "no metric" metrics_have $offset "^whale_tls_expiry_timestamp_seconds.file=\"cert\". $expiry$"
done

# Half a renewal changes nothing.
cp new/cert.pem live/
for offset in 9 10; do
  until_ok "wrong files are not reported" metrics_have $offset '^whale_tls_reload_failed 1$'
done
until_ok "no warning of the gateway" status_has "gateway on .* keeps its earlier certificates" \
  --tls-cert old/cert.pem --tls-key old/key.pem
until_ok "the log does not say why" grep "is not the key of the certificate" server-1.log
until_ok "half a renewal locks clients out" \
  "$whale" get key --tls-cert old/cert.pem --tls-key old/key.pem

cp new/key.pem new/ca.pem live/
until_ok "the warnings stay" status_is_calm
until_ok "the servers keep the old files" "$whale" put key renewed
until_ok "the gateway keeps the old files" gateway_puts renewed
if "$whale" get key --tls-cert old/cert.pem --tls-key old/key.pem --timeout 1s 2>/dev/null; then
  fail "a certificate of the old CA is still accepted"
fi

for name in coordinator server-{2,3,1}; do
  restart "$name"
  until_ok "the cluster does not recover from the restart of $name" is_healthy
  until_ok "the gateway does not recover from the restart of $name" gateway_puts "after $name"
done
[[ $("$whale" get key --timeout 60s) == "after server-1" ]] || fail "the last value is lost"
echo passed
