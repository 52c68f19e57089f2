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
# A restore can finish and yet fail, as when clients have written some of its keys. A repeat
# would bring back deleted keys, and a later success of this Job would hide the failure.
problems=$receipt.problems
if grep -qsxF "$source" "$receipt"; then
  echo "this cluster was already restored from $source"
  [[ ! -e $problems ]] || cat "$problems" >&2
else
  trap 'exit 143' TERM
  code=0
  whale restore "/var/lib/whale/$DIRECTORY" --backup="$BACKUP" --timeout=5m --json \
    >summary.json 2>notes.txt &
  wait $! || code=$?
  cat notes.txt >&2
  # Only a restore that has finished prints a summary.
  if [[ ! -s summary.json ]]; then
    echo "To choose a backup, set restore.directory to its path below /var/lib/whale, and" \
      "restore.backup to its number." >&2
    exit "$code"
  fi
  jq -r '"restored backup \(.backup) of \(.time): \(.keys) keys, and \(.expired) had expired"' \
    summary.json
  [[ $code == 0 ]] || cp notes.txt "$problems"
  echo "$source" >"$receipt" || echo "warning: unset restore.claim, or this Job fails the next time"
fi
[[ ! -e $problems ]] || fail "the restore has finished with the problems in this Job's log." \
  "When you have resolved them, unset restore.claim, or delete ${problems##*/} from the claim"
