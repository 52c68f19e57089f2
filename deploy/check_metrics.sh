#!/usr/bin/env bash
# Checks that the program exports every metric in the dashboard and the alert rules.
# With promtool, also checks the names and the format of all metrics.
#
#   deploy/check_metrics.sh WHALE
set -euo pipefail
whale=$1
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
# shellcheck source=tests/support/cluster.sh
source "$(dirname "$0")/../tests/support/cluster.sh"
start_dev --tls --shards 2

scrape() { # port
  exec 3<>"/dev/tcp/127.0.0.1/$1"
  printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3
  sed '1,/^\r$/d' <&3
  exec 3<&-
}
scrape $((port + 9)) >"$work/coordinator"
scrape $((port + 10)) >"$work/server"
# Only the coordinator of a host with scheduled backups has their metrics.
echo 0 >"$work/record"
start_coordinator --port $((port + 30)) --http-port $((port + 31)) --backup-record "$work/record"
await grep -q serving "$logs/coordinator.log"
scrape $((port + 31)) | grep whale_backup_ >>"$work/coordinator"
await grep -q Ctrl-C "$logs/dev.log"
eval "$(grep '^  export ' "$logs/dev.log")"
start gateway "$whale" redis --cluster "127.0.0.1:$port" --port $((port + 32)) --metrics-port $((port + 33))
await grep -q serving "$logs/gateway.log"
scrape $((port + 33)) >"$work/gateway"
cat "$work/coordinator" "$work/server" "$work/gateway" >"$work/metrics"

if command -v promtool >/dev/null; then
  promtool check metrics <"$work/coordinator"
  promtool check metrics <"$work/gateway"
  # This name has no base unit, and stays for existing dashboards.
  grep -v whale_shard_lag_microseconds "$work/server" | promtool check metrics
fi

missing=0
for name in $(grep -oh 'whale_[a-z_]*' "$here/grafana/whale.json" \
    "$here/prometheus/alerts.yaml" | sort -u); do
  if ! grep -q "^$name[ {]" "$work/metrics"; then
    echo "nobody exports $name" >&2
    missing=1
  fi
done
[[ $missing -eq 0 ]] && echo "all metrics of dashboard and alerts are exported"
exit "$missing"
