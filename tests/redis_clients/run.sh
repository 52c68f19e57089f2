#!/usr/bin/env bash
# Runs small programs with other people's Redis clients on the cluster of layout.sh:
# node-redis, ioredis, hiredis, PHP's sessions, django-redis, express-rate-limit,
# express-session, rate-limiter-flexible, redlock, Python's limits and
# docker-registry. All are unmodified. redis-py and redis-cli are in
# tests/process/redis_test.py.
#
#   run.sh WHALE [CLIENT...]
#
# Needs `deploy/install_packages.sh --redis-clients`, and Node.js 26 with npm.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
readonly here
readonly CLIENTS=(node_redis ioredis hiredis php_sessions django_cache express node_limits
                  node_locks python_limits python_locks docker_registry)
[[ $# -gt 0 ]] || { echo "usage: $0 WHALE [CLIENT...]; clients: ${CLIENTS[*]}" >&2 && exit 2; }
whale=$(realpath "$1")
readonly whale
shift
[[ $# -gt 0 ]] || set -- "${CLIENTS[@]}"

# shellcheck source=tests/redis_clients/layout.sh
source "$here/layout.sh"

# The newest of the versions that these programs are written for.
install_node_clients() {
  export NODE_PATH=$here/../../build/redis_clients/node_modules
  [[ -d $NODE_PATH/redis && -d $NODE_PATH/redlock ]] ||
    npm install --silent --no-audit --no-fund --prefix "$NODE_PATH/.." \
      redis@6 ioredis@6 express@5 express-rate-limit@8 rate-limit-redis@6 \
      express-session@1 connect-redis@11 rate-limiter-flexible@11 redlock@4
}
node_program() {
  install_node_clients
  REDIS_URL=redis://127.0.0.1:$redis node "$here/$1.js"
}
run_node_redis() { node_program node_redis; }
run_ioredis() { node_program ioredis; }
run_express() { node_program express; }
run_node_limits() { node_program node_limits; }
run_node_locks() { node_program node_locks; }
run_python_locks() { /usr/bin/python3 "$here/python_locks.py"; }
run_python_limits() {
  /usr/bin/python3 "$here/python_limits.py" "127.0.0.1:$redis" "127.0.0.1:$((redis + 3))"
}
run_docker_registry() { /usr/bin/python3 "$here/docker_registry.py" "$redis" $((port + 50)); }
run_hiredis() {
  cc -Wall -o "$work/hiredis" "$here/hiredis.c" -lhiredis
  "$work/hiredis" 127.0.0.1 "$redis"
}
run_php_sessions() {
  "$here/lint.sh" "$here/sessions.php" && php "$here/sessions.php" "127.0.0.1:$redis"
}
run_django_cache() { /usr/bin/python3 "$here/django_cache.py" "127.0.0.1:$redis"; }

start_layout
start gateway-4 "$whale" redis --cluster "127.0.0.1:$port" --port $((redis + 3)) --cross-group allow
await gateway 4 ping

failed=0
for client in "$@"; do
  if (set -e; "run_$client") >"$work/output" 2>&1; then
    echo "ok      $client"
  else
    echo "FAILED  $client"
    cat "$work/output"
    failed=1
  fi
done
exit "$failed"
