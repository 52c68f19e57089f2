#!/usr/bin/env bash
# Tests the chart and the configuration stores against a real API server without nodes, in a
# network of its own. Exits with 77 without Kubernetes. Further arguments are for unittest.
#
#   tests/kubernetes/quick.sh BUILD_DIRECTORY
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
build=$(realpath "${1:?usage: quick.sh BUILD_DIRECTORY}")
# shellcheck source=tests/kubernetes/tools.sh
source "$here/tools.sh"
if [[ $$ -ne 1 ]]; then
  # All processes end with the first one.
  TMPDIR=$(mktemp -d -p /dev/shm whale-test.XXXXXX)
  trap 'rm -rf "$TMPDIR"' EXIT
  export TMPDIR
  unshare --map-root-user --net --pid --fork --kill-child --mount-proc "$0" "$@"
  exit
fi

cd "$TMPDIR"
ip link set lo up
make_api_access 127.0.0.1 6443
echo default >namespace
export KUBECONFIG=$PWD/config KUBERNETES_SERVICE_HOST=127.0.0.1 KUBERNETES_SERVICE_PORT=6443
"${api_store[@]}" &>etcd.log &
"${api_server[@]}" &>api.log &
await kubectl get --raw /readyz || { tail api.log && exit 1; }
await kubectl get namespace default

WHALE_SERVICE_ACCOUNT=$PWD WHALE_TEST_STORES="etcd:http://127.0.0.1:2379 kubernetes:" \
  "$build/control/store/store_conformance_test" --gtest_brief=1 &
PATH=$build/tools:$PATH PYTHONPATH=$here /usr/bin/python3 -B -m unittest --verbose --failfast \
  "${@:2}" without_nodes changed_values
wait $!
