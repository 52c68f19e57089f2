# shellcheck shell=bash
# Refuses an upgrade or rollback that the running cluster would not survive. A rollback takes no
# values, so it is never refused for the cluster's health. Ends the script if no cluster replies.

refuse_unless_allowed() { # CAUSE...
  local applied
  applied=$(jq -r '.server.metadata.annotations["whale-change"]' sets.json)
  if [[ $EVENT == rollback || $CHANGE == "$ALLOWED" || $CHANGE == "$applied" ]]; then
    echo "warning: $*"
  else
    fail "$*. Restarting pods now may stop the cluster. Repair it first, or repeat this" \
      "upgrade with --set allowDegraded=$CHANGE"
  fi
}

token_is_refused() {
  for address in ${WHALE_CLUSTER//,/ }; do
    [[ $(whale status --cluster "$address" --timeout 2s 2>&1) != *"token is not known"* ]] || return 0
  done
  return 1
}

troubles() {
  jq -rs '.[1].coordinator.spec.replicas as $pods | .[0] | [
    (.not_whole | length | select(. > 0) | "\(.) shards have replicas that are not in sync"),
    ([.coordinators[]? | select(.alive)] | length | select(. > 0 and . < $pods)
      | "only \(.) of \($pods) coordinators run")] | join(", and ")' status.json sets.json
}

running() { # COMPONENT FLAG
  jq -r "$JQ_FLAG .$1.spec.template.spec.containers[0].args // [] | flag(\"$2\") // empty" sets.json
}

read_statefulsets
# Argo CD runs this before the first install, too.
jq -e '.server or .coordinator' sets.json >/dev/null || exit 0

# The kubelet takes a minute or more to bring new tokens to the coordinators.
while token_is_refused; do
  if [[ $SECONDS -ge $TOKEN_SECONDS ]]; then
    [[ $EVENT == rollback || $CHANGE == "$ALLOWED" ]] ||
      fail "the coordinators do not accept the admin token. A new tokens.existingSecret must" \
        "begin as a copy of the old one." \
        "To accept an outage, repeat this upgrade with --set allowDegraded=$CHANGE"
    break
  fi
  echo "waiting for the coordinators to read the new tokens"
  sleep 5
done

end=$((SECONDS + SETTLE_SECONDS))
until has_cluster; do
  if [[ $SECONDS -ge $end ]]; then
    pods=$(jq '.server.spec.replicas // 0' sets.json)
    [[ $pods -le $SERVERS ]] || fail "the cluster does not reply, so its data cannot" \
      "move; keep servers=$pods until it does"
    refuse_unless_allowed "the cluster has no shards, or does not reply to the certificate in" \
      "the Secret $TLS"
    exit 0
  fi
  sleep 1
done

# The servers' own figure counts: a pool that has never grown can be rolled back.
pool=$(jq '[.servers[] | (.pool_segments // 0) * (.segment_bytes // 0)] | max // 0' status.json)
before=$(running server pool-bytes)
[[ $pool -le $((POOL_MIB << 20)) || (-n $before && ${before%MiB} -le $POOL_MIB) ]] ||
  fail "a pool cannot shrink to poolSize=${POOL_MIB}Mi, and would not fit into its memory;" \
    "upgrade with the current poolSize instead"

[[ $EVENT == rollback || -z $READS || $(running coordinator reads) == "$READS" ]] ||
  jq -e 'all(.shards[]; .policy.reads == env.READS)' status.json >/dev/null ||
  fail "reads=$READS does not change an existing cluster; first run:" \
    "whale admin set-policy --reads $READS"

policy=$(running coordinator syncs)
[[ $EVENT == rollback || ${policy:-all} == "$SYNCS" ]] ||
  jq -e 'all(.shards[]; (.policy.syncs // "all") == env.SYNCS)' status.json >/dev/null ||
  fail "syncs=$SYNCS does not change an existing cluster; first run:" \
    "whale admin set-policy --syncs $SYNCS"

while [[ $EVENT == upgrade && $CHANGE != "$ALLOWED" && $SECONDS -lt $end && -n $(troubles) ]]; do
  sleep 2
  has_cluster || true
done
trouble=$(troubles)
[[ -z $trouble ]] || refuse_unless_allowed "the cluster is degraded: $trouble"
