#!/usr/bin/env bash
# Makes a library that stands in for another version of gRPC. It has the GNU unique symbols of
# the system's, filled with garbage, so a gRPC that is bound to them crashes. Its function
# has_own_objects() returns 0 if it is bound to those of another library.
#
#   clashing_grpc.sh LIBRARY
set -euo pipefail
library=${1:?usage: clashing_grpc.sh LIBRARY}
nm -D "$(gcc -print-file-name=libgrpc.so)" | awk '
  $2 == "u" && /grpc_core/ {
    printf "char %s[64] = {[0 ... 63] = 7};\n", $3
    printf "__asm__(\".type %s, @gnu_unique_object\");\n", $3
    checks = checks " && " $3 "[0] == 7"
  }
  END { print "int has_own_objects(void) { return 1" checks "; }" }' |
  gcc -shared -fPIC -fno-toplevel-reorder -Wl,-soname,"${library##*/}" -o "$library" -xc -
