# shellcheck shell=bash
# Makes servers 1 to $SERVERS those of the cluster. It can be repeated at any time.
# Before an upgrade it leaves a cluster that is down alone, so that the upgrade can
# repair it. With WAITS it waits for the cluster instead.
has_cluster() {
  whale status --json --timeout 10s >status.json && jq -e '.shards != []' status.json >/dev/null
}

if [[ -z ${WAITS-} ]]; then
  api GET "/apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$NAME" >set.json
  volume=$(jq -r '.spec.volumeClaimTemplates[0].spec.resources.requests.storage' set.json)
  [[ -z $volume || $(numfmt --from=auto "$volume") -eq $((VOLUME_MIB << 20)) ]] ||
    fail "an upgrade cannot change the volumes from $volume to ${VOLUME_MIB}Mi; keep poolSize" \
      "and storage.size, or first expand the claims and run:" \
      "kubectl delete statefulset $NAME --cascade=orphan"
fi

until has_cluster; do
  if [[ -z ${WAITS-} ]]; then
    pods=$(jq .spec.replicas set.json)
    [[ ${pods:-0} -le $SERVERS ]] || fail "the cluster does not reply, so its data cannot" \
      "move; keep servers=$pods until it does"
    echo "there is no cluster to change yet"
    exit 0
  fi
  sleep 1
done

for id in $(seq "$SERVERS"); do whale admin add-server "$id"; done
mapfile -t leaving < <(jq '[.servers[].server, .shards[].placed[], .drained[], .draining[]]
  | unique[] | select(. > (env.SERVERS | tonumber))' status.json)

undo() {
  for id in "${leaving[@]}"; do whale admin add-server "$id"; done
  fail "servers ${leaving[*]} could not be drained, and stay; see above, and raise servers," \
    "poolSize or drainTimeoutSeconds"
}
trap undo TERM
# All at once, so that nothing moves to a server that leaves next.
for id in "${leaving[@]}"; do whale admin drain "$id" || undo; done
end=$((SECONDS + DRAIN_SECONDS))
for id in "${leaving[@]}"; do
  timeout $((end > SECONDS ? end - SECONDS : 1)) whale admin drain "$id" --wait &
  wait $! || undo
done
trap - TERM
for id in "${leaving[@]}"; do whale admin remove-server "$id" --wait; done
