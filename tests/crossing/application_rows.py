"""Rows for runs in which no data is lost: locks and scans."""
import threading

from judge import now, number_in
from rows import PREFIX, TIMEOUT_SECONDS, ClientRow


class Lock(ClientRow):
    """Several of them count in one key, without a condition."""
    writes = True
    pause_seconds = 0.2
    inside = threading.Lock()
    turns = token = 0

    def step(self):
        with self.client.lock("lock", ttl=2 * TIMEOUT_SECONDS, timeout=TIMEOUT_SECONDS) as lock:
            if not Lock.inside.acquire(blocking=False):
                return self.wrong("two owners hold the lock")
            if lock.token <= Lock.token or int(self.client.get("turns") or 0) != Lock.turns:
                self.wrong(f"token {lock.token} does not follow turn {Lock.turns}")
            Lock.token, Lock.turns = lock.token, Lock.turns + 1
            self.client.put("turns", str(Lock.turns))
            self.stopping.wait(0.05)  # so that the others have to wait
            Lock.inside.release()


class Scan(ClientRow):
    pause_seconds = 0.3

    def step(self):
        entries = list(self.client.scan(prefix=PREFIX))
        keys = [entry.key for entry in entries]
        if keys != sorted(set(keys)):
            self.wrong(f"the keys are not in order: {keys}")
        self.check_all({entry.key.decode(): number_in(entry.value) for entry in entries},
                       self.began, now())
