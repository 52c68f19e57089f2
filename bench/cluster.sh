#!/bin/sh
# Evaluates Whale on real hosts, and writes one HTML report.
#
#   bench/cluster.sh HOST,HOST,HOST --clients HOST,HOST --out DIR
#
# `bench/cluster.sh --help` lists the steps and flags.
set -eu
if ! python3 -c 'import sys; sys.exit(sys.version_info < (3, 9))' 2>/dev/null; then
  echo "$0: install Python 3.9 or later on this machine; the hosts need none" >&2
  exit 2
fi
exec python3 -B "$(dirname "$(readlink -f "$0")")/cluster/evaluate.py" "$@"
