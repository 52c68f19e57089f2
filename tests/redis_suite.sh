#!/usr/bin/env bash
# Runs the test suite of Redis 7.0.15 against `whale redis`, each file on a
# cluster of its own. Everything must pass but the tests of redis_suite.txt,
# which has a reason for each.
#
#   redis_suite.sh WHALE [FILE...]    unit/type/string and others by default
#
# Needs tclsh. The suite comes from Debian's source package, into
# build/redis_suite (WHALE_REDIS_SUITE names another place).
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
whale=$(realpath "${1:?usage: redis_suite.sh WHALE [FILE...]}")
shift
readonly root whale
readonly SUITE=${WHALE_REDIS_SUITE:-$root/build/redis_suite}
readonly EXPECTED=$root/tests/redis_suite.txt
readonly TAGS="-needs:debug -needs:repl -needs:save -needs:config-maxmemory -slow"
[[ $# -gt 0 ]] ||
  set -- unit/type/string unit/type/incr unit/expire unit/keyspace unit/quit \
    unit/scan unit/protocol unit/multi unit/scripting unit/type/hash unit/type/set

# Without a change of this machine's package sources.
download() {
  local lists=$SUITE/lists
  mkdir -p "$lists/partial"
  mkdir -p "$SUITE/sources"
  # The same sources, but for source packages.
  local from=/etc/apt/sources.list
  sed -n 's/^deb /deb-src /p' $from $from.d/*.list 2>/dev/null \
    >"$SUITE/sources/all.list" || true
  sed 's/^Types:.*/Types: deb-src/' $from.d/*.sources 2>/dev/null \
    >"$SUITE/sources/all.sources" || true
  local apt=(apt-get -qq -o Dir::Etc::sourcelist=/dev/null
    -o "Dir::Etc::sourceparts=$SUITE/sources" -o "Dir::State::lists=$lists")
  (cd "$SUITE" && "${apt[@]}" update && "${apt[@]}" source --download-only redis)
  mkdir -p "$SUITE/source"
  tar -xf "$SUITE"/redis_*.orig.tar.gz -C "$SUITE/source" --strip-components 1
}
[[ -d $SUITE/source/tests ]] || download

# shellcheck source=tests/support/cluster.sh
source "$root/tests/support/cluster.sh"

cp -r "$SUITE/source/tests" "$work/tests"
# Whale has no functions, with which this file would repeat its tests of EVAL.
sed -i 's/^foreach is_eval {0 1}/foreach is_eval {1}/' "$work/tests/unit/scripting.tcl"

# These settings only choose among Redis's encodings, and switch off snapshots.
sed -i '/^ *r config set hash-max-\(ziplist\|listpack\)-/d' "$work/tests/unit/type/hash.tcl"
sed -i -e '/^ *"set-max-intset-entries" 512/d' \
  -e 's/^start_server .list overrides .list save "". ./start_server {}/' "$work/tests/unit/type/set.tcl"

failed=0
for file in "$@"; do
  start_dev --redis-port $((port + 1)) --pool-bytes 512MiB
  # One test of unit/scan is silent for 60,000 writes, one after the other.
  (cd "$work" && timeout 900 tclsh tests/test_helper.tcl \
    --host 127.0.0.1 --port $((port + 1)) --singledb --ignore-encoding \
    --ignore-digest --durable --timeout 600 --tags "$TAGS" --single "$file") |
    sed 's/\x1b\[[0-9;]*m//g' >"$work/output" || true
  stop dev || true
  sed -n "s/^\[err\]: \(.*\) in tests\/.*/\1/p" "$work/output" |
    sort -u >"$work/errors"
  sed -n "s|^$file: \(.*\) -- .*|\1|p" "$EXPECTED" | sort -u >"$work/expected"
  passed=$(grep -c '^\[ok\]' "$work/output" || true)
  unexpected=$(comm -23 "$work/errors" "$work/expected")
  echo "$file: $passed passed, $(wc -l <"$work/errors") failed"
  if ! grep -q '^\[1/1 done\]' "$work/output" || [[ -n $unexpected ]]; then
    failed=1
    echo "  not expected: ${unexpected:-the suite did not reach its end}"
    grep -A 3 -e '^\[err\]' -e '^\[exception\]' "$work/output" | tail -n 200 || true
  fi
done
exit $failed
