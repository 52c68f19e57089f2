# shellcheck shell=bash
# One run of the CronJob. An image before 0.15 would refuse these settings as flags; as variables
# it ignores them, and continues its single series of backups.
export WHALE_FULL_EVERY=${FULL_HOURS}h WHALE_KEEP_FULL=$KEEP_FULL
exec whale backup "/var/lib/whale/$DIRECTORY" --timeout=30s
