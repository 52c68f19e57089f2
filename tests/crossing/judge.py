"""The one rule: a call gives the right result or an error, and an error only where
the guarantees allow it. sim/crossing/ has the same rule for the simulator.

A key has one write at a time, and its value names the write. A reader must find the
last acknowledged write, one that overlaps the read, or one whose outcome is unknown.
Anything older needs a loss to which an operator has consented.
"""
import contextlib
import dataclasses
import enum
import math
import threading
import time
from typing import Optional

now = time.monotonic


class Excuse(enum.Enum):
    OUTAGE = "more has failed at once than a shard survives, or there is no store"
    FULL = "a pool is full"
    FEED_GAP = "a log may be cleaned early, or a split's handover be lost"
    LOSS = "an operator has declared data lost"
    ROLLBACK = "all machines were put back to a snapshot"


class Outcome(enum.Enum):
    UNKNOWN = enum.auto()  # also while it is under way
    CHANGED = enum.auto()
    UNCHANGED = enum.auto()  # a delete of an absent key
    REFUSED = enum.auto()


@dataclasses.dataclass
class Write:
    is_delete: bool
    begin: float
    end: float = math.inf
    outcome: Outcome = Outcome.UNKNOWN

    @property
    def is_acknowledged(self):
        return self.outcome in (Outcome.CHANGED, Outcome.UNCHANGED)


@dataclasses.dataclass
class Window:
    excuse: Excuse
    begin: float
    end: float = math.inf


def value_of(number):
    return b"%d:" % number + b"." * (number * 397 % 3000)


def number_in(value) -> Optional[int]:
    """None stands for an absent key, and -1 for a value that nobody wrote."""
    if value is None:
        return None
    value = value.encode() if isinstance(value, str) else value
    digits = value.partition(b":")[0]
    return int(digits) if digits.isdigit() and value == value_of(int(digits)) else -1


class Judge:
    """Threads may use it at the same time."""

    def __init__(self):
        self.problems = []
        self.writes = {}  # by key and number; write 0 is the absence before all others
        self._windows = []
        self._lock = threading.Lock()

    def fail(self, problem):
        self.problems.append(problem)

    @contextlib.contextmanager
    def excuse(self, *excuses):
        windows = [Window(excuse, now()) for excuse in excuses]
        self._windows += windows
        yield
        for window in windows:
            window.end = now()

    def holds(self, excuses, since):
        """Has one of them held at some time from `since` on?"""
        return any(w.excuse in excuses and w.end >= since for w in self._windows)

    def keys(self, prefix):
        with self._lock:
            return [key for key in self.writes if key.startswith(prefix)]

    def begin_write(self, key, is_delete=False):
        with self._lock:
            writes = self.writes.setdefault(
                key, [Write(True, -math.inf, -math.inf, Outcome.UNCHANGED)])
            writes.append(Write(is_delete, now()))
            return len(writes) - 1

    def end_write(self, key, number, outcome):
        if outcome != Outcome.UNKNOWN:
            with self._lock:
                self.writes[key][number].end = now()
                self.writes[key][number].outcome = outcome

    def states(self, key, begin, end):
        """Returns all that a read from `begin` to `end` may find."""
        with self._lock:
            writes = self.writes.get(key, [])
            superseded = max((w.begin for w in writes if w.is_acknowledged and w.end < begin),
                             default=-math.inf)
            losses = [w for w in self._windows if w.end >= superseded and w.begin <= end]
            reverted = max((w.end for w in losses if w.excuse == Excuse.ROLLBACK),
                           default=-math.inf)
            states = {None if w.is_delete else number for number, w in enumerate(writes)
                      if w.outcome != Outcome.REFUSED and w.begin <= end
                      and (w.end >= superseded or (number > 0 and w.begin <= reverted))}
        may_vanish = any(w.excuse == Excuse.LOSS for w in losses)
        return states | {None} if may_vanish or not writes else states

    def check(self, who, key, found, begin, end):
        states = self.states(key, begin, end)
        if found not in states:
            self.fail(f"wrong success of {who}: {key} has write {found}, not one of {states}")
