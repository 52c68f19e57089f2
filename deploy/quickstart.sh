#!/usr/bin/env bash
# Builds and tries Whale on a Debian 12 or 13 with GCC 16 and CMake 4.4. Installs missing
# packages, builds the release, and runs main_job.sh: starts three replicas on this machine,
# writes, reads, shows an optimistic commit, changes the chain, runs a short YCSB, and stops.
#
#   deploy/quickstart.sh
#
# Afterwards, only build/release remains. Without apt or root, it says how to build an
# archive in a container instead.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

deploy/build.sh
whale=build/release/tools/whale

data=$(mktemp -d "${TMPDIR:-/tmp}/whale-quickstart.XXXXXX")
trap 'rm -rf "$data"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
deploy/main_job.sh "$whale" "$data" --domain shm
echo "Try it yourself: $whale dev"
