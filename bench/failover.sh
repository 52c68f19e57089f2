#!/usr/bin/env bash
# For how long writes pause after each kind of fault, with default flags. For a crash
# also with etcd, and with Valkey and Sentinel.
#
#   bench/failover.sh BUILD_DIRECTORY [FAULT...] [FLAGS]
#
# `bench/failover.sh --help` lists the faults and flags.
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
PYTHONPATH=$here/../tests exec python3 -B "$here/failover/pauses.py" "$@"
