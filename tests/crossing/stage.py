"""The processes of a crossing run, and the operator who looks after them."""
import http.client
import json
import shutil
import threading

from judge import Judge, now
from rows import TIMEOUT_SECONDS
from support.cluster import COORDINATOR, SHORT_LEASE, run, wait_for

ABSENT_SERVER = 20

# In a full pool, the running call of a volume and its next one each take their whole timeout.
MAX_WAIT_SECONDS = 4 * TIMEOUT_SECONDS


def members_of(shard):
    return {replica["server"] for replica in shard["replicas"]}


class Stage:
    """It has one server more than replicas. Events run on one thread."""

    def __init__(self, cluster, sdk, random):
        self.cluster, self.sdk, self.random, self.judge = cluster, sdk, random, Judge()
        self.replicas = random.choice([2, 3, 3])
        self.servers = list(range(1, self.replicas + 2))
        self.rows = []
        self.images = {}  # hashes of the volume, by the number of its write
        self.plans_changed_at = now()  # when a plan was last undone, or lost
        self.replacements = {}  # old server by new one
        self.waiters = []
        self._focus = random.randint(1, self.replicas)
        cluster.coordinator_flags += ["--replicas", str(self.replicas), "--key-tags"]
        cluster.lease = SHORT_LEASE  # recoveries and declared losses wait for it
        # Space for two splits.
        cluster.server_flags = ["--shards", "2", "--pool-bytes", "304MiB", "--domain", "shm",
                                "--spin", "10us"]

    def form(self):
        self.cluster.start(COORDINATOR, *self.servers[:-1])
        self.wait("the cluster to form", self.has_all_replicas)
        self.cluster.tool("admin", "add-server", self.servers[-1])
        self.finish_plans()

    def wait(self, what, condition):
        """Also ends, by an exception, once the judge has found something."""
        def is_over():
            if self.judge.problems:
                raise AssertionError(self.judge.problems[0])
            return condition()
        try:
            wait_for(what, is_over, MAX_WAIT_SECONDS)
        except TimeoutError:
            print(self.cluster.tool("status", code=None).stdout.decode())
            raise

    def let_rows_work(self, rows=None):
        """Waits until each row has had a result of a call that began from now on."""
        since = now()
        for row in rows or self.rows:
            self.wait(f"{row.name} to work", lambda: row.settled_at >= since)

    def status(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.cluster.http_port(COORDINATOR))
        try:
            connection.request("GET", "/status.json")
            return json.load(connection.getresponse())
        except (OSError, ValueError, http.client.HTTPException):
            return {}
        finally:
            connection.close()

    def shards(self):
        return self.status().get("shards") or []

    # --- Processes ---

    def victim(self):
        """Mostly the same one, so that the events of a pair meet."""
        return self._focus if self.random.random() < 0.7 else self.random.choice(self.servers)

    def runs(self, member):
        return member in self.cluster.processes and self.cluster.processes[member].poll() is None

    def start(self, *members):
        """Without members, all that are down."""
        for member in members or (COORDINATOR, *self.servers):
            if not self.runs(member):
                self.cluster.start(member)

    def kill(self, *members):
        """Without members, all."""
        self.cluster.kill(*(m for m in members or (COORDINATOR, *self.servers) if self.runs(m)))

    def directory_of(self, member):
        return self.cluster.directory / (
            "coordinator" if member == COORDINATOR else f"server-{member}")

    def save(self, name, *members):
        """Copies the directories as they are at one moment."""
        self.cluster.pause(*members)
        for member in members:
            copy = self.cluster.directory / f"{name}-{member}"
            shutil.rmtree(copy, ignore_errors=True)
            run("cp", "-a", "--sparse=always", self.directory_of(member), copy)
        self.cluster.resume(*members)

    def put_back(self, name, *members):
        for member in members:
            shutil.rmtree(self.directory_of(member))
            run("cp", "-a", self.cluster.directory / f"{name}-{member}",
                self.directory_of(member))

    # --- The operator ---

    def admin(self, *words):
        """Returns False if the request is refused, or there is no store."""
        return bool(self.shards()) and self.cluster.tool("admin", *words, code=None).returncode == 0

    def plan(self, *words, is_done):
        """Makes a plan, and waits for it in another process. If that succeeds,
        `is_done(shards)` must hold, unless a plan was undone meanwhile."""
        if not self.admin(*words):
            return False
        since = now()
        name = f"wait-{len(self.waiters)}"
        process = self.cluster.spawn(name, "admin", *words, "--wait", "--interval", "50ms")

        def judge_exit():
            shards = self.shards() if process.wait() == 0 else []
            if shards and not is_done(shards) and (
                    self.plans_changed_at < since or words[0] == "replace-server"):
                self.judge.fail(f"wrong success of {words} --wait: {self.cluster.log(name)}")
        thread = threading.Thread(target=judge_exit, daemon=True)
        thread.start()
        self.waiters.append(thread)
        # Else it would repeat the request after the next event has undone it.
        self.wait(f"{words} to begin",
                  lambda: process.poll() is not None or self.cluster.log(name))
        return True

    def call_off_replacements(self):
        for server in self.replacements.values():
            self.admin("add-server", server)
        for absent in self.replacements:
            self.admin("remove-server", absent)
        self.replacements.clear()

    def has_all_replicas(self):
        status = self.status()
        return status.get("shards") and status["all_active"] and all(
            sum(replica.get("state") == "active" and self.runs(replica["server"])
                for replica in shard["replicas"]) >= self.replicas
            for shard in status["shards"]) and (self.replacements or not status["not_whole"])

    def heal(self):
        """Starts all processes, recovers the store if that is needed, and waits until
        each shard has all its replicas. No plan may stand in the way of that."""
        def is_healthy():
            self.start()
            status = self.status()
            alive = {server["server"] for server in status.get("servers", []) if server["alive"]}
            if alive >= set(self.servers) and not status["shards"]:
                # All servers are there, so a risk is no reason to wait.
                self.cluster.tool("admin", "recover", "--confirm", "--accept-loss", code=None)
            return self.has_all_replicas()
        self.wait("all replicas to serve", is_healthy)
        # The status may have been from before the last failure.
        self.let_rows_work([row for row in self.rows if row.name == "count"])
        self.wait("all replicas to serve", is_healthy)

    def finish_plans(self):
        def are_over():
            status = self.status()
            return not status.get("moves") and not status.get("split") and self.has_all_replicas()
        self.heal()
        self.wait("the plans to finish", are_over)
        self.wait("each --wait to end", lambda: not any(t.is_alive() for t in self.waiters))

    def stop_gracefully(self, server):
        """Returns the process, which is still handing its shards over."""
        process = self.cluster.processes[server]
        process.terminate()
        return process
