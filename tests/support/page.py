"""Feeds a coordinator's replies to the modules of its status page, without a browser.

Needs Node.js. tests/process/page_test.sh checks in Chromium what is then drawn.
"""
import contextlib
import http.client
import json
import time
from pathlib import Path
from typing import Any

from support.processes import DEADLINE_SECONDS, http_get, run, wait_for

MODULES = ("chains", "dom", "numbers", "rates", "units", "verdict")
SCRIPT = """
import {readFileSync} from 'node:fs';
import {chainsOf} from './chains.js';
import {numbersOf} from './numbers.js';
import {Rates} from './rates.js';
import {explain, explainAbsence, explainSilence} from './verdict.js';
const rates = new Rates();
console.log(JSON.stringify(JSON.parse(readFileSync(0, 'utf8')).map((reply) => {
  if (reply && Object.keys(reply).length === 0) return explainSilence('');
  if (!reply?.verdict) return explainAbsence(reply) ?? {};
  rates.add(reply, reply.received_ms);
  return {
    ...explain(reply),
    chains: chainsOf(reply, rates),
    numbers: reply.shards.length === 0 ? {} : Object.fromEntries(
        numbersOf(reply, new Rates()).map(({label, amount}) => [label, amount ?? null])),
  };
})));
"""


class Page:
    """Takes the modules from the coordinator with this HTTP port, once that runs."""

    def __init__(self, directory: Path, port: int) -> None:
        self._port = port
        self._directory = directory / f"page-{port}"
        self._directory.mkdir(exist_ok=True)
        wait_for("the page", self.reply)
        for name in MODULES:
            (self._directory / f"{name}.js").write_text(http_get(port, f"/{name}.js"))
        (self._directory / "package.json").write_text('{"type": "module"}')
        (self._directory / "show.js").write_text(SCRIPT)

    def reply(self) -> Any:
        """The body of /status.json, also with an error, and the time of its arrival.
        Empty if nobody replies."""
        connection = http.client.HTTPConnection("127.0.0.1", self._port, DEADLINE_SECONDS)
        with contextlib.closing(connection), contextlib.suppress(ConnectionError):
            connection.request("GET", "/status.json")
            return json.load(connection.getresponse()) | {"received_ms": time.monotonic() * 1000}
        return {}

    def views(self, *replies: Any) -> Any:
        """For each reply, the result of verdict.js, the "numbers" by their labels, and the
        "chains" as they are drawn after the replies so far."""
        return json.loads(run("node", self._directory / "show.js",
                              stdin=json.dumps(replies).encode()).stdout)

    def view_with(self, cause: str) -> Any:
        """Waits for a reply whose verdict has this cause, or whose error has this state."""
        def matching() -> Any:
            reply = self.reply()
            return cause in (reply.get("state"), reply.get("verdict", {}).get("cause")) and reply
        return self.views(wait_for(f"the cause {cause}", matching))[0]
