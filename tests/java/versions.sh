#!/usr/bin/env bash
# Tests a build's jar on the JVMs that Debian 12 does not have: Java 8, and Java 21 with
# virtual threads. Needs micromamba, and keeps them in build/jdks, or where WHALE_JDKS says.
#
#   tests/java/versions.sh BUILD_DIR
set -euo pipefail
top=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
whale=${1:?usage: versions.sh BUILD_DIR}/tools/whale

test_on() { # version unittest's arguments...
  local jdk=${WHALE_JDKS:-$top/build/jdks}/$1
  if [[ ! -x $jdk/bin/java ]]; then
    command -v micromamba >/dev/null || { echo "$0: install micromamba first" >&2 && exit 1; }
    micromamba create --quiet --yes --prefix "$jdk" --override-channels --channel conda-forge \
      "openjdk=$1"
  fi
  "$jdk/bin/java" -version
  WHALE_TEST_JAVA=$jdk/bin/java "$top/tests/process/java_test.py" "$whale" "${@:2}"
}

# The other tests' own programs need Java 11, or have arguments, for which -Xcheck:jni warns
# of Java 8's own launcher.
test_on 8 -k lock -k class_loaders -k stalled
WHALE_TEST_THREADS=virtual test_on 21
