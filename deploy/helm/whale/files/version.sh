# shellcheck shell=bash
# Tells the coordinators of a new cluster where its versions must begin, so that they are above
# those of the cluster whose backup is restored. Otherwise `whale restore` refuses.
read_statefulsets
# Argo CD runs this at each sync, and the claim then has the backups of the new cluster, too.
if jq -e .coordinator sets.json >/dev/null; then
  echo "the coordinators exist already"
  exit 0
fi
# The newest backup may be corrupt, although the one to restore is intact.
whale backup "/var/lib/whale/$DIRECTORY" --list --json --all >backups.json || true
version=$(jq -s 'map(.first_version) | max // empty' backups.json)
[[ -n $version ]] || fail "restore.claim has no backup in $DIRECTORY; check restore.directory"
jq -n --arg version "$version" '{apiVersion: "v1", kind: "ConfigMap",
  data: {"first-version": $version},
  metadata: {name: "\(env.NAME)-restore", labels: {"whale-store": "\(env.NAME)-state"}}}' >map.json
apply "/api/v1/namespaces/$NAMESPACE/configmaps/$NAME-restore" map.json
echo "versions begin at $version"
