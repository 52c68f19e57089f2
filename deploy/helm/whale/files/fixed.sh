# shellcheck shell=bash
# Refuses values that the existing data or StatefulSet cannot follow. It compares flags, and so
# covers extraArgs and the releases of older charts. A ConfigMap keeps them across a reinstall.
record=/api/v1/namespaces/$NAMESPACE/configmaps/$NAME-fixed

# Turns {server: ARGS, coordinator: ARGS} into the values that are fixed. Charts up to 0.20.0
# gave no flag for a cluster without key tags.
fixed_values() {
  jq "$JQ_FLAG"'
    (.server | if . then {
      shards: flag("shards"),
      "server.workers": (flag("workers") // "1"),
      "storage.dax": (flag("domain") == "pmem" | tostring),
      "rdma.resource": (if flag("fabric") // "" | test("verbs") then "set" else "unset" end),
      "segment-bytes": (flag("segment-bytes") // "unset"),
      "ring-slots": (flag("ring-slots") // "unset")} else {} end) +
    (.coordinator | if . then {
      keyTags: (map(select(test("^--key-tags(=|$)"))) | last // "=false"
        | test("=(false|no|off|0)$"; "i") | not | tostring),
      "etcd.endpoints": (flag("store") | if test("^etcd:") then .[5:] else "unset" end),
      clusterDomain: (flag("advertise") | sub("^.*?[.]svc[.]"; "") | rtrimstr(":7400"))}
    else {} end)'
}

keep() { # FILE. Only running pods depend on the domain.
  jq '{apiVersion: "v1", kind: "ConfigMap", data: del(.clusterDomain), metadata:
    {name: "\(env.NAME)-fixed", labels: {"whale-store": "\(env.NAME)-state"}}}' "$1" >record.json
  apply "$record" record.json
}

read_statefulsets
base64 -d <<<"$FLAGS" | fixed_values >wanted.json
api GET "/api/v1/namespaces/$NAMESPACE/persistentvolumeclaims?labelSelector=$CLAIMS" >claims.json
if jq -e 'any(.items[]; .spec.volumeName)' claims.json >/dev/null; then
  jq 'map_values(.spec.template.spec.containers[0].args)' sets.json | fixed_values >running.json
  api GET "$record" | jq -s '.[0] + .[1].data' running.json - >known.json
  # The members of an etcd can be replaced one by one.
  changes=$(jq -rs '.[1] as $new | [.[0] | to_entries[] | select($new[.key])
    | select((.value / ",") - ($new[.key] / ",") == (.value / ","))
    | "\(.key) from \(.value) to \($new[.key])"] | join(", or ")' known.json wanted.json)
  if [[ -n $changes ]]; then
    keep known.json
    fail "an existing cluster cannot change $changes; keep the old value, or restore a backup" \
      "into a new release. If the old value is not the cluster's, correct it:" \
      "kubectl edit configmap $NAME-fixed -n $NAMESPACE"
  fi
fi

read -r volume class < <(jq -r '.server.spec.volumeClaimTemplates[0].spec
  | "\(.resources.requests.storage // "") \(.storageClassName // "")"' sets.json)
if [[ -n $volume ]]; then
  orphan="kubectl delete statefulset $NAME -n $NAMESPACE --cascade=orphan"
  [[ $(numfmt --from=auto "$volume") -eq $((VOLUME_MIB << 20)) ]] ||
    fail "an upgrade cannot change the volumes from $volume to ${VOLUME_MIB}Mi; keep poolSize" \
      "and storage.size, or first expand the claims and run: $orphan"
  [[ $class == "$STORAGE_CLASS" ]] ||
    fail "existing volumes cannot change storage.className; to use it for new ones, run: $orphan"
fi
keep wanted.json
