# shellcheck shell=bash
# Restores a backup once, although Argo CD runs this at each sync. Keys in the cluster do
# not show that a restore was complete, so a file on the claim does.
until has_cluster; do
  [[ $SECONDS -lt 300 ]] || fail "the cluster has not started, and nothing was restored"
  sleep 1
done
receipt=/var/lib/whale/.restored-into-$(jq -r .cluster_uuid status.json)
source=$DIRECTORY
[[ $BACKUP == 0 ]] || source+=" --backup $BACKUP"
if grep -qsxF "$source" "$receipt"; then
  echo "this cluster was already restored from $source"
  exit 0
fi
trap 'exit 143' TERM
whale restore "/var/lib/whale/$DIRECTORY" --backup="$BACKUP" --timeout=5m &
wait $! || {
  code=$?
  echo "To choose a backup, set restore.directory to its path below /var/lib/whale, and" \
    "restore.backup to its number." >&2
  exit "$code"
}
echo "$source" >"$receipt" || echo "warning: unset restore.claim, or this Job fails the next time"
