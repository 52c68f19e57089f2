#!/bin/sh
# The part of archive.sh that runs in the bare system.
set -eu
read -r begun _ </proc/uptime
cd "/my files"
tar -xzf /whale.tar.gz
ln -s "$PWD"/whale-*/bin/whale /tmp/link
PATH=$PATH:$(echo "$PWD"/whale-*/bin)

for fabric in tcp shm; do
  /tmp/link dev --tls --fabric $fabric --dir "$PWD/$fabric" --pool-bytes 256MiB \
    --start-timeout 180s --ready-file $fabric.ready >dev.log 2>&1 &
  until [ -e $fabric.ready ]; do
    kill -0 $! || { cat dev.log && exit 1; }
    sleep 0.1
  done
  tls=$PWD/$fabric/tls
  export WHALE_TLS_CA="$tls/ca.pem" WHALE_TLS_CERT="$tls/cert.pem" WHALE_TLS_KEY="$tls/key.pem"
  export WHALE_TOKEN_FILE="$tls/admin.token" WHALE_TIMEOUT=120s
  whale put greeting hello
  [ $fabric != tcp ] ||
    awk -v begun="$begun" '{ print "from unpacking to the first put:", $1 - begun, "s" }' /proc/uptime
  [ "$(whale get greeting)" = hello ]
  whale bench ycsb --workload a --records 1000 --operations 2000 --quiet --verify >ycsb.log
  grep Throughput ycsb.log
  kill $!
  wait $!
  grep " whale put greeting" dev.log >/dev/null # and not the path of the loader
  unset WHALE_TLS_CA WHALE_TLS_CERT WHALE_TLS_KEY WHALE_TOKEN_FILE WHALE_TIMEOUT
done
whale_replication --help | grep -e --hosts >/dev/null
whale_bench_peer --help | grep -e --socket >/dev/null
ls "/my files"/whale-*/lib/libwhale_no_delay.so >/dev/null
