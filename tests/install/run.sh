#!/usr/bin/env bash
# Installs the clients as users do, from the git URL of this checkout's last commit: by
# pip, FetchContent and add_subdirectory. Runs the examples on a cluster. Compiles the
# SDK once, without optimization.
#
#   tests/install/run.sh BUILD_DIR    BUILD_DIR has the program and the C library
set -euo pipefail
build=$(realpath "$1")
top=$(git -C "$(dirname "$0")" rev-parse --show-toplevel)
commit=$(git -C "$top" rev-parse HEAD)
whale=$build/tools/whale
# shellcheck source=tests/support/cluster.sh
source "$(dirname "$0")/../support/cluster.sh"
quietly() { "$@" >log 2>&1 || { tail -n 40 log >&2; fail "failed: $*"; }; }
cd "$work"
unset CMAKE_BUILD_TYPE CXXFLAGS LDFLAGS LD_LIBRARY_PATH

start_dev --redis-port 0 --pool-bytes 256MiB

echo "== pip"
quietly /usr/bin/python3 -m pip install --no-index --no-build-isolation --target site \
  "git+file://$top@$commit#subdirectory=client/python"
export PYTHONPATH=$work/site
[[ -e site/whale/py.typed ]] || fail "the package has no py.typed"
if /usr/bin/python3 -c 'import whale' 2>log; then
  echo "this machine has libwhale.so.0, so the message without it is not tested"
else
  grep -q "ImportError: .*install Whale's Debian package" log || fail "$(cat log)"
fi
LD_LIBRARY_PATH=$build/client/c /usr/bin/python3 "$top/client/example/main.py" "127.0.0.1:$port"
LD_LIBRARY_PATH=$build/client/c /usr/bin/python3 -c 'import importlib.metadata, whale
assert importlib.metadata.version("whale") == whale.__version__, "pyproject.toml has another version"'

use_sdk() { # URL, or nothing for add_subdirectory
  quietly cmake -S user -B out -G Ninja -DWHALE_URL="$1" -DWHALE_COMMIT="$commit"
  grep -qx 'CMAKE_BUILD_TYPE:STRING=' out/CMakeCache.txt || fail "the build type has changed"
  local own wanted=' -std=gnu\+\+20 -MD '
  own=$(ninja -C out -t commands whale_example | grep -E ' -c .*/user/main.cc$| -o whale_example ')
  [[ $own =~ $wanted ]] || fail "C++20 is not passed on: $own"
  if grep -Eo ' -(O|f|DNDEBUG|W[^l])[^ ]*' <<<"$own"; then fail "Whale's flags reach the user"; fi
  [[ ! -e out/compile_commands.json && ! -e out/CPackConfig.cmake ]] ||
    fail "Whale writes files for the whole project"
  ctest --test-dir out -N | grep -x 'Total Tests: 0' >/dev/null || fail "Whale adds tests"
  rm -f out/whale_example
  quietly cmake --build out -j "$("$top/deploy/jobs.sh")"
  [[ -z $(find out/_deps/whale-build -type f -perm -u+x) ]] || fail "Whale builds programs"
  quietly cmake --install out --prefix "$work/prefix"
  [[ ! -e prefix ]] || fail "Whale installs files with the user's project"
  out/whale_example --cluster "127.0.0.1:$port"
  out/whale_volume_example "127.0.0.1:$port"
}
mkdir user
cp "$top/tests/install/CMakeLists.txt" "$top/client/example/main.cc" user
cp "$top/volume/example/main.cc" user/volume.cc
echo "== FetchContent"
use_sdk "file://$top"
echo "== add_subdirectory"
use_sdk ""
echo "all ways to install work"
