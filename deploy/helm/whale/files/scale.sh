# shellcheck shell=bash
# Makes pods 1 to $SERVERS those of the cluster, with $REPLICAS of each shard. It can be repeated
# at any time. With workers, pod 2 runs the servers 201, 202 and so on, and `whale admin` takes 2
# for all of them.
until [[ -e status.json ]] || has_cluster; do sleep 1; done

known=$(jq '[.servers[].server, .shards[].placed[], .drained[], .draining[]]
  | map(if env.WORKERS == "1" then . else . / 100 | floor end) | unique' status.json)
mapfile -t leaving < <(jq '.[] | select(. > (env.SERVERS | tonumber))' <<<"$known")

planned=$(jq '[.shards[].placed | length] | min' status.json)
if [[ $planned -gt $REPLICAS && -z ${EVENT-} ]]; then
  # An install on kept volumes may just have omitted the value.
  echo "warning: the cluster keeps its $planned replicas; an upgrade lowers them to $REPLICAS"
elif [[ $planned -ne $REPLICAS ]]; then
  # No more yet: a growth is refused while replicas move, and their pods do not run.
  for id in $(seq "$REPLICAS"); do whale admin add-server "$id"; done
  drop=()
  [[ $REPLICAS -gt $planned ]] || drop=("${leaving[@]/#/--drop=}")
  # It does not wait: new pods start only after this hook.
  if ! said=$(whale admin set-replicas "$REPLICAS" "${drop[@]}" 2>&1); then
    # Or replicas would wait for pods that never start.
    for id in $(jq 'range(max + 1; (env.REPLICAS | tonumber) + 1)' <<<"$known"); do
      whale admin remove-server "$id"
    done
    fail "replicas cannot change from $planned to $REPLICAS: ${said#*whale: }"
  fi
  echo "$said"
fi
for id in $(seq "$SERVERS"); do whale admin add-server "$id"; done

undo() {
  for id in "${leaving[@]}"; do whale admin add-server "$id"; done
  [[ $REPLICAS -ge $planned ]] || whale admin set-replicas "$planned" || true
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
