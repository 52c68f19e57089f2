#!/usr/bin/env bash
# Installs missing packages and builds the release.
#
#   deploy/build.sh          builds the program `whale`
#   deploy/build.sh --sdk    also the libraries for C++, C, Python and, with a JDK, Java: all
#                            that is installed
#   deploy/build.sh --tests  builds what the tests need
#   deploy/build.sh --all    builds everything: also SDK, tests and benchmarks
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# CPU minutes of a build without caches, on a Xeon with 2 GHz.
case "${1-}" in
  "") targets=(whale) minutes=8 ;;
  --sdk) targets=(whale whale_client whale_volume whale_c whale_java) minutes=9 ;;
  --tests) targets=(tested) minutes=17 ;;
  --all) targets=(all) minutes=20 ;;
  *)
    echo "usage: $0 [--sdk | --tests | --all]" >&2
    exit 2
    ;;
esac
processors=$(nproc)

deploy/install_packages.sh
cmake --preset release >/dev/null
echo "== Build: about $(((minutes + processors - 1) / processors)) minutes on" \
  "$processors cores of 2 GHz, less on faster ones or if it was built before =="
NINJA_STATUS='[%f of %t, %e s] ' cmake --build --preset release \
  --target "${targets[@]}"
