#!/bin/sh
# Raises the load of a YCSB workload until each store saturates, and writes one HTML report.
#
#   bench/sweep.sh --value-bytes 100,64KiB --mirrors 1,2 --valkey --out DIR
#
# `bench/sweep.sh --help` lists the flags.
set -eu
if ! python3 -c 'import sys; sys.exit(sys.version_info < (3, 9))' 2>/dev/null; then
  echo "$0: install Python 3.9 or later" >&2
  exit 2
fi
exec python3 -B "$(dirname "$(readlink -f "$0")")/cluster/sweep.py" "$@"
