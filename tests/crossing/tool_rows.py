"""The rows that are commands of `whale`."""
import json
import subprocess

from judge import Excuse, Outcome, now, number_in
from rows import PREFIX, Failed, Row


def state_in(dump):
    """Returns the write of each key of the judge."""
    records = map(json.loads, dump.splitlines())
    return {record["key"]: number_in(record["value"]) for record in records
            if record["key"].startswith(PREFIX)}


class ToolRow(Row):
    pause_seconds = 1

    def tool(self, *words):
        result = self.cluster.tool(*words, code=None)
        if result.returncode < 0:
            self.judge.fail(f"{words} has crashed: {result.stderr}")
        if result.returncode != 0:
            raise Failed(result.stderr.decode(errors="replace"))
        return result.stdout


class List(ToolRow):
    def step(self):
        listed = set(self.tool("list", "--prefix", PREFIX).decode().split())
        for key in {*listed, *self.judge.keys(PREFIX)}:
            if key not in listed:
                self.check(key, None)
            elif self.judge.states(key, self.began, now()) == {None}:
                self.wrong(f"{key} is listed, but absent")


class Dump(ToolRow):
    def step(self):
        # A full pool has a hundred MiB of other keys.
        if not self.judge.holds({Excuse.FULL}, now()) or self.random.random() < 0.3:
            state = state_in(self.tool("dump", "-", "--format", "json"))
            self.check_all(state, self.began, now())


class Watch(Row):
    """Each step is one `whale watch`, until it ends."""
    lasting_excuses = {Excuse.LOSS, Excuse.ROLLBACK, Excuse.FEED_GAP}

    def __init__(self, stage):
        super().__init__(stage)
        self.process = None
        self.is_following = False
        # By key: each write that may be the first still to come. Deletes look alike.
        self.next = {}
        self.state = {}

    @property
    def settled_at(self):
        return now() if self.is_following else 0

    @settled_at.setter
    def settled_at(self, _):
        pass

    def step(self):
        self.origin, self.next, self.state = now(), {}, {}
        with subprocess.Popen([self.cluster.whale, "watch", "--json", "--prefix", PREFIX,
                               "--cluster", self.cluster.address, "--timeout", "60s"],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as self.process:
            said = b""
            for line in self.process.stdout:
                if line.startswith(b"{"):
                    change = json.loads(line)
                    self.take(change["key"], number_in(change.get("value")))
                    continue
                said = line
                if b"following" in line:
                    self.followed_at, self.is_following = now(), True
        self.is_following = False
        if not self.stopping.is_set():
            raise Failed(said.decode(errors="replace"))

    def missed(self, key, end):
        """Returns the writes before `end` that had to come, and have not."""
        writes = self.judge.writes[key]
        first = max(n for n in self.next.get(key, [0]) if n <= end)
        return [number for number in range(first, end)
                if writes[number].outcome == Outcome.CHANGED
                and writes[number].begin > self.followed_at
                and not self.judge.holds({Excuse.LOSS, Excuse.ROLLBACK}, writes[number].begin)]

    def take(self, key, found):
        fitting = [number for number, write in enumerate(self.judge.writes[key])
                   if found == (None if write.is_delete else number) and write.end >= self.origin
                   and write.outcome in (Outcome.UNKNOWN, Outcome.CHANGED)]
        self.state[key] = found
        if numbers := [n for n in fitting if n >= min(self.next.get(key, [0]))]:
            possible = [n + 1 for n in numbers if not self.missed(key, n)]
            if not possible:
                self.wrong(f"it has skipped the writes {self.missed(key, numbers[0])} of {key}")
            self.next[key] = possible or [numbers[0] + 1]
        elif not any(self.judge.writes[key][n].outcome == Outcome.UNKNOWN for n in fitting):
            self.wrong(f"write {found} of {key} comes out of order, or twice")

    def finish(self, state):
        def is_current():
            return self.is_following and all(
                not self.missed(key, len(self.judge.writes[key]))
                and self.state.get(key, found) == found for key, found in state.items())
        self.stage.wait("the watch to have all changes, or to end", is_current)

    def close(self):
        if self.process is not None:
            self.process.kill()
