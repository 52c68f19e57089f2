# shellcheck shell=bash
# Makes pods 1 to $SERVERS those of the cluster. It can be repeated at any time. With workers, pod
# 2 runs the servers 201, 202 and so on, and `whale admin` takes 2 for all of them.
until [[ -e status.json ]] || has_cluster; do sleep 1; done

for id in $(seq "$SERVERS"); do whale admin add-server "$id"; done
mapfile -t leaving < <(jq '[.servers[].server, .shards[].placed[], .drained[], .draining[]]
  | map(if env.WORKERS == "1" then . else . / 100 | floor end)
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
