# shellcheck shell=bash
# Holds a new server back until the cluster expects it. A refused server exits, and `helm --wait`
# takes its restarts for a failed install. A server with a pool never waits: recovery may need it.
id=${POD##*-}

# Servers 1 to N form a cluster. With workers, pod 2 runs the servers 201, 202 and so on.
is_expected() {
  whale status --json --timeout 10s >status.json && jq -e --argjson id "$id" '
    if .shards == [] then
      all(.warnings[] | scan("not formed yet: it needs ([0-9]+)")[]; tonumber >= $id)
    else
      any(.servers[].server, .shards[].placed[], .drained[], .capacity.idle_servers[]?;
        (if env.WORKERS == "1" then . else . / 100 | floor end) == $id)
    end' status.json >/dev/null
}

trap 'exit 143' TERM
# After the limit, the server itself reports what is wrong.
until [[ -e /var/lib/whale/server || $SECONDS -ge $ADMISSION_SECONDS ]] || is_expected; do
  echo "waiting until the cluster expects server $id; the Job $NAME-admit or an upgrade adds it"
  sleep 1
done
