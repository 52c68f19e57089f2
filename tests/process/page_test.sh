#!/usr/bin/env bash
# The coordinator's page in a real browser: it shows how the cluster forms, the
# servers and roles of each shard, a server that dies and returns, and that the
# coordinator is gone. Skipped without Debian's package chromium-driver.
#
#   page_test.sh WHALE [FOLDER]     saves a picture of each state in FOLDER
set -uo pipefail
whale=$1
pictures=${2-}
for program in chromedriver curl jq; do
  if ! command -v "$program" >/dev/null; then
    echo "skipped: there is no $program"
    exit 77
  fi
done

work=$(mktemp -d "${TMPDIR:-/tmp}/whale-page-test.XXXXXX")
port=$("$(dirname "$0")/../reserve_ports.py" $$) || exit
declare -A process=()
session=
cleanup() {
  trap - EXIT
  [[ -z $session ]] || driver DELETE "" >/dev/null
  kill "${process[@]}" 2>/dev/null
  wait
  rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

fail() {
  echo "FAILED: $*"
  [[ -z $session ]] || evaluate 'document.body.innerText'
  tail -n 5 "$work"/*.log
  exit 1
}

start() { # NAME COMMAND...
  "${@:2}" >"$work/$1.log" 2>&1 &
  process[$1]=$!
}
start_coordinator() {
  start coordinator "$whale" coordinator --store "file:$work/store" --port "$port" \
    --http-port $((port + 9)) --shards 3 --lease 1s
}
start_server() { # ID
  start "server-$1" "$whale" serve --id "$1" --dir "$work/server-$1" --shards 3 \
    --pool-bytes 256MiB --domain shm --coordinator "127.0.0.1:$port" --zone "zone-$1" \
    --http-port $((port + 9 + $1))
}

# One command of the WebDriver protocol to the session; prints its value.
driver() { # METHOD PATH [JSON]
  curl -sS -m 30 -X "$1" -H 'Content-Type: application/json' ${3:+-d "$3"} \
    "http://127.0.0.1:$driver_port/session${session:+/$session}$2" | jq -r .value
}
evaluate() { # EXPRESSION
  driver POST /execute/sync "$(jq -n --arg script "return $1" '{script: $script, args: []}')"
}
# Waits until the expression has a value that matches.
expect() { # NAME REGEX EXPRESSION
  local end=$((SECONDS + 60)) value
  until value=$(evaluate "$3") && grep -Eq -- "$2" <<<"$value"; do
    [[ $SECONDS -lt $end ]] || fail "$1: should match /$2/, is: $value"
  done
  echo "passed: $1"
  [[ -z $pictures ]] ||
    driver GET /screenshot | base64 -d >"$pictures/${1// /-}.png"
}
readonly TITLE='document.getElementById("verdict-title").innerText'
readonly ROLES='[...document.querySelectorAll(".chain")].map(
  (chain) => [...chain.querySelectorAll(".role")].map((role) => role.innerText).join(" ")).join("; ")'

start driver chromedriver --port=0
until driver_port=$(grep -oP 'successfully on port \K[0-9]+' "$work/driver.log"); do
  kill -0 "${process[driver]}" 2>/dev/null || fail "chromedriver does not start"
done
arguments='"--headless=new", "--window-size=1280,1500"'
# The sandbox of Chromium does not work for root.
[[ $EUID -ne 0 ]] || arguments+=', "--no-sandbox"'
created=$(driver POST "" '{"capabilities": {"alwaysMatch": {
  "goog:loggingPrefs": {"browser": "ALL"},
  "goog:chromeOptions": {"args": ['"$arguments"']}}}}')
session=$(jq -r .sessionId <<<"$created") || fail "no browser: $created"

start_coordinator
until curl -s "http://127.0.0.1:$((port + 9))/healthz" >/dev/null; do
  kill -0 "${process[coordinator]}" 2>/dev/null || fail "the coordinator does not start"
done
driver POST /url '{"url": "http://127.0.0.1:'$((port + 9))'/"}' >/dev/null
start_server 1
expect "the cluster forms" "is forming" "$TITLE"
start_server 2
start_server 3
expect "all is well" "All is well" "$TITLE"
expect "three shards with their roles" \
  '^(primary mirror tail; ){2}primary mirror tail$' "$ROLES"
"$whale" put key value --cluster "127.0.0.1:$port" >/dev/null || fail "cannot put"
expect "a new key is counted" 'Keys 1 ' \
  'document.getElementById("numbers").innerText.replace(/\s+/g, " ")'

kill -KILL "${process[server-2]}"
expect "a dead server is away" "Server 2 is away" "$TITLE"
expect "shards continue with two servers" "primary mirror away" "$ROLES"
expect "the change is listed" "server 2 left" 'document.getElementById("changes").innerText'
start_server 2
expect "the server returned" "All is well" "$TITLE"
errors=$(driver POST /se/log '{"type": "browser"}')
[[ $errors == "[]" ]] || fail "the browser complains: $errors"

kill -KILL "${process[coordinator]}"
expect "the coordinator is gone" "No connection" "$TITLE"
start_coordinator
expect "the page connects again" "All is well" "$TITLE"
