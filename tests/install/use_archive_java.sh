#!/bin/sh
# The part of archive.sh that runs once the bare system has bash, /jdk and /ycsb.
set -eu
root=$(echo "/my files"/whale-*/)
export JAVA_HOME=/jdk
cd /tmp
"$root/bin/whale" dev --tls --fabric tcp --dir /tmp/dev --pool-bytes 256MiB \
  --start-timeout 180s --ready-file ready >dev.log 2>&1 &
until [ -e ready ]; do
  kill -0 $! || { cat dev.log && exit 1; }
  sleep 0.1
done
tls=/tmp/dev/tls
export WHALE_TLS_CA=$tls/ca.pem WHALE_TLS_CERT=$tls/cert.pem WHALE_TLS_KEY=$tls/key.pem
export WHALE_TOKEN_FILE=$tls/admin.token WHALE_TIMEOUT=120s
printf 'whale.%s\n' tls-ca=$tls/ca.pem tls-cert=$tls/cert.pem tls-key=$tls/key.pem \
  token-file=$tls/admin.token timeout=120s >properties

"$root/share/whale/ycsb/add_binding.sh" /ycsb
if [ -e /ycsb/bin/ycsb.sh ]; then
  /ycsb/bin/ycsb.sh load whale -P /ycsb/workloads/workloada -P properties |
    grep -Fx '[INSERT], Return=OK, 1000'
  /ycsb/bin/ycsb.sh run whale -P /ycsb/workloads/workloadc -P properties |
    grep -Fx '[READ], Return=OK, 1000'
else
  "$root/bin/whale" put text/k1 'no hash'
  sed 's/^/-D/' properties >flags
  /jdk/bin/javac -cp '/ycsb/lib/*:/ycsb/whale-binding/lib/*' -d classes /ycsb/*.java
  /jdk/bin/java -cp '/ycsb/lib/*:/ycsb/whale-binding/lib/*:classes' @flags BindingChecks
fi
kill $!
wait $!
