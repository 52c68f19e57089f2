"""The rows: readers and writers that run through all events, each on a thread.

To add one, derive from Row, and name it in crossing_test.py. This file has those of
the SDK, which stay connected; tool_rows.py has the commands.
"""
import random
import threading
import traceback

from judge import Excuse, Outcome, now, number_in, value_of

PREFIX = "k"  # of all keys of the judge but the volume
KEYS = [f"k{i}" for i in range(20)]
GROUPS = [(f"k{{g{i}}}a", f"k{{g{i}}}b") for i in range(3)]
# Longer than any failure that a shard survives, also on a busy machine.
TIMEOUT_SECONDS = 60


class Failed(Exception):
    """An error of a command."""


class Row(threading.Thread):
    writes = False
    pause_seconds = 0.05  # max, between two steps
    # These allow an error if they hold during a step,
    excuses = {Excuse.OUTAGE}
    # and these if they have held since `origin`.
    lasting_excuses = set()

    def __init__(self, stage):
        super().__init__(name=type(self).__name__.lower(), daemon=True)
        self.stage, self.judge, self.sdk = stage, stage.judge, stage.sdk
        self.cluster = stage.cluster
        self.random = random.Random(stage.random.random())
        self.stopping = threading.Event()
        self.origin = self.began = now()
        self.settled_at = 0  # a step that began then has had a result that lasts
        self.successes = self.errors = 0

    def step(self):
        raise NotImplementedError

    def finish(self, state):
        """Judges what only the end shows. `state`: the write that each key has."""

    def close(self):
        pass

    def run(self):
        while not self.stopping.wait(self.random.random() * self.pause_seconds):
            self.began = now()
            try:
                self.step()
                self.successes += 1
                self.settled_at = self.began
            except (self.sdk.Error, Failed) as error:
                self.on_error(error)
            except Exception:
                return self.judge.fail(traceback.format_exc())

    def on_error(self, error):
        self.errors += 1
        is_full = isinstance(error, self.sdk.ResourceExhausted)
        if self.judge.holds({Excuse.FULL} if is_full else self.lasting_excuses,
                            self.began if is_full else self.origin):
            self.settled_at = self.began
        elif is_full or not self.judge.holds(self.excuses, self.began):
            self.judge.fail(f"no guarantee allows this error of {self.name}: {error!r}")

    def wrong(self, what):
        self.judge.fail(f"wrong success of {self.name}: {what}")

    def check(self, key, found):
        self.judge.check(self.name, key, found, self.began, now())

    def check_all(self, state, begin, end):
        """`state`: the write of each key that was found."""
        for key in {*state, *self.judge.keys(PREFIX)}:
            self.judge.check(self.name, key, state.get(key), begin, end)

    def write(self, keys, call, is_delete=False):
        """`call` gets the number of the write, and returns False if it found no key."""
        number = max(self.judge.begin_write(key, is_delete) for key in keys)
        outcome = Outcome.UNKNOWN
        try:
            outcome = Outcome.UNCHANGED if call(number) is False else Outcome.CHANGED
        except self.sdk.Error as error:
            if not isinstance(error, self.sdk.DeadlineExceeded):
                outcome = Outcome.REFUSED
            raise
        finally:
            for key in keys:
                self.judge.end_write(key, number, outcome)


class ClientRow(Row):
    def __init__(self, stage):
        super().__init__(stage)
        self.client = self.sdk.connect(self.cluster.address, timeout=TIMEOUT_SECONDS)

    def close(self):
        self.client.close()


class Put(ClientRow):
    writes = True

    def __init__(self, stage):
        super().__init__(stage)
        for key in KEYS:
            self.put(key)

    def put(self, key):
        self.write([key], lambda number: self.client.put(key, value_of(number)))

    def step(self):
        key = self.random.choice(KEYS)
        last = self.judge.writes[key][-1]
        # Only after an acknowledged put, so that a watch can tell deletes apart.
        if last.is_acknowledged and not last.is_delete and self.random.random() < 0.2:
            self.write([key], lambda _: self.client.delete(key), is_delete=True)
        else:
            self.put(key)


class Get(ClientRow):
    def step(self):
        key = self.random.choice(KEYS)
        self.check(key, number_in(self.client.get(key, any_replica=True)))


class Transaction(ClientRow):
    """Reads both keys of a group, and writes both if neither has changed."""
    writes = True
    pause_seconds = 0.1

    def __init__(self, stage):
        super().__init__(stage)
        for group in GROUPS:
            self.update(group)

    def update(self, group):
        transaction = self.client.transaction()
        found = [number_in(transaction.get(key)) for key in group]
        for key, number in zip(group, found):
            self.check(key, number)

        def commit(number):
            for key in group:
                transaction.put(key, value_of(number))
            transaction.commit()
        self.write(group, commit)
        if found[0] != found[1]:
            self.wrong(f"{group} had the writes {found}")

    def step(self):
        self.update(self.random.choice(GROUPS))


class Count(ClientRow):
    def step(self):
        count = self.client.count_keys(PREFIX).keys
        states = [self.judge.states(key, self.began, now()) for key in self.judge.keys(PREFIX)]
        least = sum(None not in state for state in states)
        most = sum(state != {None} for state in states)
        if not least <= count <= most:
            self.wrong(f"{count} keys instead of {least} to {most}")
