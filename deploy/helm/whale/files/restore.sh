# shellcheck shell=bash
# Restores the newest backup once, although Argo CD runs this at each sync. Keys in the cluster do
# not show that a restore was complete, so a file on the claim does.
until has_cluster; do
  [[ $SECONDS -lt 300 ]] || fail "the cluster has not started, and nothing was restored"
  sleep 1
done
receipt=/var/lib/whale/.restored-into-$(jq -r .cluster_uuid status.json)
if grep -qsxF "$DIRECTORY" "$receipt"; then
  echo "this cluster was already restored from $DIRECTORY"
  exit 0
fi
trap 'exit 143' TERM
whale restore "/var/lib/whale/$DIRECTORY" --timeout=5m &
wait $!
echo "$DIRECTORY" >"$receipt" || echo "warning: unset restore.claim, or this Job fails the next time"
