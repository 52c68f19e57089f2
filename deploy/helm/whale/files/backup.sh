# shellcheck shell=bash
# One run of the CronJob.
export WHALE_FULL_EVERY=${FULL_HOURS}h WHALE_KEEP_FULL=$KEEP_FULL WHALE_CLOSE_BREAK=$CLOSE_BREAK
trap 'exit 143' TERM
code=0
whale backup "/var/lib/whale/$DIRECTORY" --timeout=30s 2>notes.txt &
wait $! || code=$?
cat notes.txt >&2
# Only the first backup after a break fails. A second try would hide that, so the Job makes none.
if grep -q 'it follows a break' notes.txt; then exit 3; fi
exit "$code"
