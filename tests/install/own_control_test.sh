#!/usr/bin/env bash
# A C++ program links the installed SDK together with its own code from the installed
# control.proto. That fails with duplicate symbols if the SDK needs our code from that file,
# as it would through stored.proto or directives.proto (proto/CMakeLists.txt).
#
#   own_control_test.sh BUILD_DIR
set -euo pipefail
build=$(realpath "$1")
here=$(realpath "$(dirname "$0")")
whale=$build/tools/whale
# shellcheck source=tests/support/cluster.sh
source "$here/../support/cluster.sh"

for part in client proto volume; do
  cmake -DCMAKE_INSTALL_PREFIX="$work/prefix" -DCMAKE_INSTALL_LOCAL_ONLY=ON \
    -P "$build/$part/cmake_install.cmake" >/dev/null
done
cmake -S "$here/own_control" -B "$work/out" -G Ninja -DCMAKE_PREFIX_PATH="$work/prefix" >/dev/null
cmake --build "$work/out" -j 2

start_dev --pool-bytes 256MiB --shards 2
shards=$(no_grpc_proxy=127.0.0.1 "$work/out/own_control" "127.0.0.1:$port")
[[ $shards == 2 ]] || fail "the program's own stub found $shards shards"
[[ $("$whale" get own --cluster "127.0.0.1:$port") == value ]] || fail "the SDK wrote nothing"
