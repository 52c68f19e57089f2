#!/usr/bin/env bash
# Builds with conda-forge's current GCC, gRPC, protobuf and Abseil, against the headers of
# glibc 2.34, and fails on a warning. Needs micromamba.
#
#   tests/modern.sh          builds, and runs the tests of clients, TLS and failover
#   tests/modern.sh --quick  only compiles the product's files that use gRPC
#
# Delete build/modern and build/modern-libraries to get newer versions.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
if [[ $# -gt 1 || ${1---quick} != --quick ]]; then
  sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' tests/modern.sh >&2
  exit 2
fi
readonly PREFIX=$PWD/build/modern-libraries BUILD=$PWD/build/modern
readonly PACKAGES=(gcc gxx sysroot_linux-64=2.34 pkg-config libgrpc libprotobuf libabseil gtest
  gmock spdlog cli11 nlohmann_json tomlplusplus prometheus-cpp libmicrohttpd gnutls openssl libcurl
  liburing rdma-core xxhash libhiredis zlib simdjson utfcpp actionlint)
readonly TESTS=(c_client_test python_test python_programs_test tls_test renewal_test
  token_reload_test fast_failover_test channel_test setup_exchange_test client_sdk_test)

# Links what conda-forge lacks. All of /usr/include would bring the system's glibc and gRPC.
borrow_from_system() {
  local libraries name
  libraries=$(pkg-config --variable=libdir libpmem)
  ln -sf /usr/include/{libpmem.h,csv.h,lua5.1/*} /usr/include/*/lua5.1-deb-multiarch.h \
    "$PREFIX/include"
  ln -sf "$libraries"/lib{pmem,csv,lua5.1,lua5.1-cjson,lua5.1-bitop}.so* "$PREFIX/lib"
  for name in libpmem lua5.1 lua5.1-cjson lua5.1-bitop; do
    printf 'Name: %s\nDescription:\nVersion: %s\nLibs: -l%s\n' "$name" \
      "$(pkg-config --modversion "$name")" "${name#lib}" >"$PREFIX/lib/pkgconfig/$name.pc"
  done
}

install_libraries() {
  command -v micromamba >/dev/null || { echo "$0: install micromamba first" >&2 && exit 1; }
  rm -rf "$PREFIX" "$BUILD"
  micromamba create --quiet --yes --prefix "$PREFIX" --override-channels --channel conda-forge \
    "${PACKAGES[@]}"
  borrow_from_system
  echo "${PACKAGES[*]}" >"$PREFIX/complete"
}

configure() {
  # The system's libraries need others of the system, which this linker does not see.
  CC=$PREFIX/bin/gcc CXX=$PREFIX/bin/g++ PKG_CONFIG_LIBDIR=$PREFIX/lib/pkgconfig \
    CXXFLAGS="-isystem $PREFIX/include" \
    LDFLAGS="-L$PREFIX/lib -Wl,-rpath,$PREFIX/lib,--allow-shlib-undefined" \
    cmake -B "$BUILD" -G Ninja -DCMAKE_PREFIX_PATH="$PREFIX" -DCMAKE_COMPILE_WARNING_AS_ERROR=ON \
    -DWHALE_BUILD_BENCH=OFF >/dev/null
  echo "GCC $("$PREFIX/bin/g++" -dumpfullversion); gRPC, protobuf and Abseil:" \
    "$("$PREFIX/bin/pkg-config" --modversion grpc++ protobuf absl_base | xargs)"
}

deploy/install_packages.sh --tests
grep -qsxF "${PACKAGES[*]}" "$PREFIX/complete" || install_libraries
configure
if [[ $# -eq 1 ]]; then
  # "FILE^" is the object of that file. Ninja knows generated sources by their absolute paths.
  ninja -C "$BUILD" -j "$(deploy/jobs.sh)" "$BUILD"/units/whale_{client.hot,control_rpc.warm,daemon.warm,daemon.cold}.cc^
  exit
fi
cmake --build "$BUILD" -j "$(deploy/jobs.sh)" --target whale whale_c channel_test setup_exchange_test \
  client_sdk_test process_test_{c_client,other_grpc,cpp_sdk,canceled_thread}
# This gRPC cannot restart after a fork. gevent would load the system's older libstdc++.
export WHALE_TEST_NEW_GRPC=1 LD_PRELOAD=$PREFIX/lib/libstdc++.so.6
for name in "${TESTS[@]}"; do
  ctest --test-dir "$BUILD" --output-on-failure --no-tests=error -R "^$name\$"
done
