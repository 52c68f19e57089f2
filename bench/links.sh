#!/usr/bin/env bash
# Whale beside Valkey where the links are the limit. Each server runs in a network
# namespace whose link has a fixed rate, so this needs root, `ip` and `tc`.
#
#   bench/links.sh BUILD_DIRECTORY [WHAT...] [FLAGS]
#
# `bench/links.sh --help` lists the measurements and flags.
set -euo pipefail
exec python3 -B "$(dirname "${BASH_SOURCE[0]}")/links/measure.py" "$@"
