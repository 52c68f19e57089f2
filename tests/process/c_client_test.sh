#!/usr/bin/env bash
# The C library on a real cluster: alone, in a program that has another gRPC, and
# in one that has the C++ SDK.
# Also checks which symbols libwhale.so.0 has and which libraries it needs.
#
#   c_client_test.sh WHALE C_CLIENT LIBWHALE OTHER_GRPC CPP_SDK
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/cli_lib.sh"
client=$2
library=$3
other_grpc=$4
cpp_sdk=$5

exported=$(nm -D --defined-only "$library" | awk '$2 != "A" { print $3 }')
expect_sh "only whale_* is exported" 1 '^$' "grep -v '^whale_' <<<'$exported'"
expect_sh "the names are versioned" 0 whale_put@@WHALE_0.1 "nm -D '$library'"
needed=$(readelf -d "$library" | sed -n 's/.*NEEDED.*\[\(.*\)\]/\1/p')
expect_sh "only libc is needed" 1 '^$' \
  "grep -vE '^(libc|ld-linux.*)\.so' <<<'$needed'"

start_dev --redis-port 0 --shards 3 --pool-bytes 256MiB
expect "the C library works" 0 "all passed" "$client" "$WHALE_CLUSTER"
expect "another gRPC in the program does not disturb it" 0 "all passed" \
  env LD_PRELOAD="$other_grpc" "$client" "$WHALE_CLUSTER"
expect "a program may also have the C++ SDK" 0 "all passed" \
  env LD_PRELOAD="$cpp_sdk" "$client" "$WHALE_CLUSTER"
finish
