#!/usr/bin/env bash
# The coordinator's page in a real browser: it shows how the cluster forms, the
# servers and roles of each shard, a Redis gateway, a server that dies and
# returns, a split, and that the coordinator is gone. It fits 1 to 16 replicas into
# wide and narrow windows. Skipped without Debian's package chromium-driver.
#
#   page_test.sh WHALE [FOLDER]     saves a picture of each state in FOLDER
set -uo pipefail
whale=$1
pictures=${2-}
export WHALE_TIMEOUT=60s
for program in chromedriver curl jq; do
  if ! command -v "$program" >/dev/null; then
    echo "skipped: there is no $program"
    exit 77
  fi
done

TMPDIR=$("$(dirname "$0")/../support/pool_directory.sh")
# shellcheck source=tests/support/cluster.sh
source "$(dirname "$0")/../support/cluster.sh"
session=
before_cleanup() { [[ -z $session ]] || driver DELETE "" >/dev/null; }
explain_failure() { [[ -z $session ]] || evaluate 'document.body.innerText'; }

serve() { start_server "$1" --shards 3 --pool-bytes 384MiB --domain shm --spin 0 --zone "zone-$1"; }

# One command of the WebDriver protocol to the session; prints its value.
driver() { # METHOD PATH [JSON]
  curl -sS -m 300 -X "$1" -H 'Content-Type: application/json' ${3:+-d "$3"} \
    "http://127.0.0.1:$driver_port/session${session:+/$session}$2" | jq -r .value
}
evaluate() { # EXPRESSION
  driver POST /execute/sync "$(jq -n --arg script "return $1" '{script: $script, args: []}')"
}
# Waits until a line of the expression's value matches. The browser does the waiting, because
# each command to it costs several processes.
expect() { # NAME REGEX EXPRESSION
  local value
  value=$(driver POST /execute/async "$(jq -n --arg regex "$2" --arg script '
    const [regex, done] = arguments;
    const end = performance.now() + 1000 * '"$await_seconds"';
    const look = () => {
      let value;
      try {
        value = String('"$3"');
        if (value.split("\n").some((line) => new RegExp(regex).test(line))) return done("matches");
      } catch (error) {
        value = String(error);
      }
      performance.now() < end ? setTimeout(look, 100) : done("is: " + value);
    };
    look();' '{script: $script, args: [$regex]}')")
  [[ $value == matches ]] || fail "$1: should match /$2/, $value"
  echo "passed: $1"
  [[ -z $pictures ]] ||
    driver GET /screenshot | base64 -d >"$pictures/${1// /-}.png"
}
text_of() { # ID; prints the expression for the element's text
  printf '%s' "document.getElementById('$1').innerText.replace(/\\s+/g, ' ')"
}
readonly TITLE='document.getElementById("verdict-title").innerText'
readonly ROLES='[...document.querySelectorAll(".chain")].map(
  (chain) => [...chain.querySelectorAll(".role")].map((role) => role.innerText).join(" ")).join("; ")'

start driver chromedriver --port=0
until_ok "chromedriver does not start" grep -q 'successfully on port [0-9]*\.' "$work/driver.log"
driver_port=$(grep -oP 'successfully on port \K[0-9]+' "$work/driver.log")
arguments='"--headless=new", "--window-size=1280,1500", "--disable-gpu", "--disable-quic",
  "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"'
# The sandbox of Chromium does not work for root.
[[ $EUID -ne 0 ]] || arguments+=', "--no-sandbox"'
created=$(driver POST "" '{"capabilities": {"alwaysMatch": {
  "goog:loggingPrefs": {"browser": "ALL"}, "timeouts": {"script": 300000},
  "goog:chromeOptions": {"args": ['"$arguments"']}}}}')
session=$(jq -r .sessionId <<<"$created") || fail "no browser: $created"

: >"$work/whale.toml"
start_coordinator --shards 3 --config "$work/whale.toml" --backup-record "$work/record"
until_ok "the coordinator does not start" curl -s "http://127.0.0.1:$((port + 9))/healthz"
driver POST /url '{"url": "http://127.0.0.1:'$((port + 9))'/"}' >/dev/null
# Animations still exist, but the browser need not draw their frames without a GPU.
driver POST /goog/cdp/execute '{"cmd": "Animation.setPlaybackRate", "params": {"playbackRate": 0}}' >/dev/null
serve 1
expect "the cluster forms" "is forming" "$TITLE"
serve 2
serve 3
expect "all is well" "All is well" "$TITLE"
expect "three shards with their roles" \
  '^(primary mirror tail; ){2}primary mirror tail$' "$ROLES"
expect "memory does not survive a power loss" 'may lose all data in a power loss' "$(text_of verdict-risk)"
expect "the way of reads is named" 'Reads are leased, because .* share one machine' "$(text_of story)"
expect "a wire goes from the primary to the tail" '^wire sends,wire passes,wire gets last$' \
  '[...document.querySelectorAll(".chain:first-child .wire")].filter((wire) => wire.offsetWidth)
     .map((wire) => wire.className).join()'
"$whale" put key value --cluster "127.0.0.1:$port" >/dev/null || fail "cannot put"
expect "a new key is counted" 'Keys 1 ' "$(text_of numbers)"
"$whale" delete key --cluster "127.0.0.1:$port" >/dev/null || fail "cannot delete"
expect "a deleted key is not counted" 'Keys 0 ' "$(text_of numbers)"
expect "the capacity is shown" 'space for [0-9.]+ MiB more' "$(text_of capacity)"
expect "an empty cluster gets no advice" '^true$' 'document.getElementById("capacity-advice").hidden'
expect "positions have a label and an age" 'Server 1 log at byte [0-9][^ ]* [0-9.]+ [^ ]*s ago' "$(text_of chains)"
expect "no replica has a full bar" '^0$' 'document.querySelectorAll(".station .gauge:not([hidden])").length'
expect "pointing at a server leaves its bar" '^true$' '((card, color) => {
  const before = color();
  card.dispatchEvent(new Event("pointerover", {bubbles: true}));
  return card.classList.contains("lit") && color() === before;
})(document.querySelector("#servers li"),
   () => getComputedStyle(document.querySelector("#servers .gauge")).backgroundColor)'
expect "servers show the measure of the headline" 'Fullest replica: [0-9]+ % live data' \
  "$(text_of servers)"

# For each replica of shard 0, whether packets move in its link, and what moves in its wire.
readonly MOVING='[...document.querySelectorAll(".chain:first-child .stations > li")].map((li) =>
  li.querySelector(".link i").getAnimations().length + " " +
  (li.querySelector(".wire").getAnimations().length ? li.querySelector(".wire").dataset.carries : "still")).join()'
for way in "20 0 values" "100000 1 metadata"; do
  start load "$whale" bench ycsb --workload w --records 10 --value-bytes "${way%% *}" --rate 20 \
    --operations 1000000000 --quiet --cluster "127.0.0.1:$port"
  expect "values of ${way%% *} bytes take their way" "^1 ,1 ,${way#* }\$" "$MOVING"
  kill "${pids[load]}"
done

# The page's own modules, with the first status that a new page gets.
first=$(driver POST /execute/async "$(jq -n --arg script '
  Promise.all([import("/rates.js"), import("/numbers.js"), import("/servers.js"),
               import("/gateways.js"), fetch("/status.json").then((reply) => reply.json())])
    .then(([{Rates}, {showNumbers}, {showServers}, {showGateways}, status]) => {
      status.gateways = [{id: "1", host: "<i>host</i>", address: "<img src=x>", clients: 0,
        uptime_us: 1, commands: 1, refused_commands: 1, refused_connections: 0,
        report_age_us: 0, refusals: [{command: "<i>", error: "<i>", count: 1}]}];
      const rates = new Rates();
      rates.add(status, 0);
      arguments[0]([showNumbers, showServers, showGateways].map((show) => {
        const list = document.createElement("ul");
        show(list, status, rates);
        return list.textContent + (list.querySelector("i, img") ? " MARKUP" : "");
      }).join(" "));
    });' '{script: $script, args: []}')")
[[ $first == Writes–*measuring* && $first != */s* ]] || fail "rates before any measurement: $first"
[[ $first == *"<img src=x>"* && $first != *MARKUP* ]] || fail "names must stay text: $first"
echo "passed: no rate before a measurement, and names stay text"

# A second later, server 1 has timed ten more writes of 16 ms, and server 3 has a slow disk.
slow=$(driver POST /execute/async "$(jq -n --arg script '
  Promise.all([import("/rates.js"), import("/verdict.js"), fetch("/status.json").then((reply) => reply.json())])
    .then(([{Rates}, {explain}, status]) => {
      const rates = new Rates();
      rates.add(status, 0);
      status.servers[0].timed_writes += 10;
      status.servers[0].timed_writes_ns += 160e6;
      rates.add(status, 1000);
      status.verdict.cause = "warnings";
      status.slow_replicas.push({server: 3, cause: "disk", time_us: 1e9, shards: [0]});
      return rates.writeTime() + " " + explain(status).title;
    }).catch(String).then(arguments[0]);' '{script: $script, args: []}')")
[[ $slow == "16000000 Writes wait for the disk of server 3" ]] || fail "with a slow disk: $slow"
echo "passed: a slow disk is in the title and in the latency"
expect "servers show their times" 'CPU wait [0-9].* Round trip [0-9]' "$(text_of servers)"

start gateway "$whale" redis --port $((port + 5)) --cluster "127.0.0.1:$port"
expect "a gateway appears" "127.0.0.1:$((port + 5)) alive .* 0 clients" "$(text_of gateways)"
exec 3<>"/dev/tcp/127.0.0.1/$((port + 5))"
printf 'SET a 1\r\nLPUSH l v\r\nLPUSH l v\r\n' >&3
expect "the gateway has a client and refusals" \
  '1 client, [0-9]+ commands/s Refused 2 of 3 commands LPUSH: 2 × ERR' "$(text_of gateways)"
exec 3>&-
kill "${pids[gateway]}"
expect "the gateway leaves" '^true$' 'document.getElementById("redis").hidden'

expect "no backups are scheduled" 'Last backup: none scheduled' "$(text_of backup)"
echo $(($(date +%s) - 9 * 3600 - 60)) >"$work/record"
echo 'redis.sentinel-peers = ["gateway-1.in-a-long-domain.example.com:6379"]' >"$work/whale.toml"
expect "an old backup is shown" 'Last backup: 9 h ago' "$(text_of backup)"
expect "a listed gateway is missed" 'example.com:6379 silent' "$(text_of gateways)"

# Draws clusters of each size, in which a server is unreachable. Returns those in which
# something spills out of its box, or out of the window.
readonly SPILLS='
  Promise.all([import("/chains.js"), import("/rates.js"), import("/servers.js"),
               fetch("/status.json").then((reply) => reply.json())])
    .then(([{Chains}, {Rates}, {showServers}, real]) => {
      const byId = (id) => document.getElementById(id);
      const range = (length, make) => Array.from({length}, (_, i) => make(i));
      const chains = new Chains(byId("chains"), byId("tiles"));
      const spills = [];
      for (const shards of [1, 4, 13]) {
        for (let count = 1; count <= 16; ++count) {
          const servers = range(count, (i) => ({...real.servers[0], server: 101 + 100 * i, alive: i !== 3}));
          const replicas = servers.map(({server}, i) => ({...real.shards[0].replicas[0], server,
            durable: 1e13, role: ["primary", "mirror", "head", "unreachable"][i] ?? "middle"}));
          const status = {...real, servers, shards: range(shards, (shard) => ({...real.shards[0], shard, replicas}))};
          const rates = new Rates();
          rates.add(status, 0);
          chains.update(status, rates);
          showServers(byId("servers"), status, rates);
          const box = [...document.querySelectorAll("html, section, .chain, .station, button, ul > li")]
            .find((node) => node.scrollWidth > node.clientWidth + 1);
          if (box) spills.push([shards, "shards of", count, box.tagName, box.className].join(" "));
        }
      }
      return [innerWidth, ...spills].join("; ");
    }).catch(String).then(arguments[0]);'
for width in 320 390 768 1024 1280; do
  driver POST /goog/cdp/execute '{"cmd": "Emulation.setDeviceMetricsOverride", "params":
    {"width": '$width', "height": 1500, "deviceScaleFactor": 1, "mobile": false}}' >/dev/null
  spills=$(driver POST /execute/async "$(jq -n --arg script "$SPILLS" '{script: $script, args: []}')")
  [[ $spills == "$width" ]] || fail "the page does not fit a width of $spills"
  echo "passed: 1 to 16 replicas fit $width pixels"
done
: >"$work/whale.toml"
rm "$work/record"

kill -KILL "${pids[server-2]}"
expect "a dead server is unreachable" "Server 2 is unreachable" "$TITLE"
expect "the advice is that of the manual" 'Replace a lost host' "$(text_of verdict-cure)"
expect "shards continue with two servers" "primary mirror unreachable" "$ROLES"
expect "the verdict is that of the status" '^degraded: every shard serves' "$(text_of verdict-line)"
expect "no other server is to be stopped" 'No server may be stopped now' "$(text_of stoppable)"
expect "the change is listed" "server 2 left" 'document.getElementById("changes").innerText'
serve 2
expect "the server returned" "All is well" "$TITLE"

admin() { "$whale" admin "$@" --cluster "127.0.0.1:$port" >/dev/null || fail "admin $1 fails"; }
"$whale" bench ycsb --phase load --records 1000 --value-bytes 20000 --pipeline 32 --quiet \
  --cluster "127.0.0.1:$port" >/dev/null || fail "cannot load"
admin set-policy --copy-bytes-per-second 64KiB
admin split --shards 4
expect "a split shows its progress" \
  'Splitting to 4 shards .* Shard 3 takes half of shard 0. It has copied [0-9.]+ [KM]iB of about' \
  'document.body.innerText.replace(/\s+/g, " ")'
admin set-policy --copy-bytes-per-second 256MiB
expect "four shards" '^(primary mirror tail; ){3}primary mirror tail$' "$ROLES"
expect "the split is done" "All is well" "$TITLE"
admin add-server 4
admin set-replicas 4
expect "a planned growth is no loss" "Planned replicas wait for server 4" "$TITLE"
serve 4
expect "the growth is done" "All is well" "$TITLE"
# 503 is the documented reply of a coordinator that does not lead yet.
errors=$(driver POST /se/log '{"type": "browser"}' |
  jq 'map(select(.message | test("/status.json - .* 503 ") | not))')
[[ $errors == "[]" ]] || fail "the browser complains: $errors"

# The tab is hidden while the coordinator hangs, and makes no request.
evaluate 'Object.defineProperty(document, "hidden", {get: () => window.is_hidden}) && (window.is_hidden = true)' >/dev/null
kill -STOP "${pids[coordinator]}"
expect "old data is marked at once" '^true$' '(() => {
  const now = Date.now;
  Date.now = () => now() + 14000;
  window.is_hidden = false;
  document.dispatchEvent(new Event("visibilitychange"));
  Date.now = now;
  return document.body.classList.contains("old") && '"$TITLE"' !== "All is well";
})()'
kill -KILL "${pids[coordinator]}"
expect "the coordinator is gone" "No connection" "$TITLE"
expect "nothing is claimed of the servers" "cannot know whether the servers run" "$(text_of verdict-text)"
start_coordinator --shards 3
expect "the page connects again" "All is well" "$TITLE"

kill -KILL "${pids[coordinator]}" "${pids[server-4]}"
start_coordinator --shards 3
expect "a server that never reports keeps its card" 'Server 4 unreachable .* pool unknown' "$(text_of servers)"
