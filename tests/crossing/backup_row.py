"""The row of backups. In the end, some are restored into another cluster."""
import json

from judge import Excuse, now
from rows import GROUPS, Failed
from support.cluster import COORDINATOR, Cluster, wait_for
from tool_rows import ToolRow, state_in
from volume_rows import NAME, check_image

MAX_RESTORES = 4


class Backup(ToolRow):
    # Without its volume, a backup is not complete.
    lasting_excuses = {Excuse.LOSS}

    def __init__(self, stage):
        super().__init__(stage)
        self.directory = self.cluster.directory / "backups"
        self.backups = []  # number, begin and end
        self.after_loss_of_volume = set()  # numbers

    def step(self):
        try:
            summary = json.loads(self.tool("backup", self.directory, "--json"))
        except Failed as error:
            # The first backup after a rollback reports it, however late that is.
            if ("follows a break: the cluster was rolled back" in str(error)
                    and self.judge.holds({Excuse.ROLLBACK}, self.origin)):
                return self.step()
            raise
        end = now()
        # With all shards lost, the cluster does not even know that it had a volume.
        if self.judge.holds({Excuse.LOSS}, self.origin) and not self.tool(
                "volume", "list", "--json"):
            self.after_loss_of_volume.add(summary["backup"])
        self.backups.append((summary["backup"], self.began, end))

    def restore_some(self):
        """The newest, and those that took longest: events have held them up."""
        older = sorted(self.backups[:-1], key=lambda backup: backup[1] - backup[2])
        with Cluster(self.cluster.whale, self.cluster.directory / "restored",
                     self.cluster.port + 32) as target:
            target.coordinator_flags += ["--replicas", "1"]
            target.server_flags = ["--shards", "1", "--pool-bytes", "304MiB", "--domain", "shm"]
            target.start(COORDINATOR, 1)
            wait_for("a new cluster", lambda: target.status().get("all_active"))
            for backup in older[:MAX_RESTORES - 1] + self.backups[-1:]:
                self.restore(target, *backup)

    def restore(self, target, number, begin, end):
        self.name = f"backup {number}"
        with self.sdk.connect(target.address) as client:
            for key in list(client.keys()):
                client.delete(key)
            target.tool("volume", "delete", NAME, code=None)
            target.tool("restore", self.directory, "--backup", number, "--overwrite",
                        "--allow-lower-versions")
            state = state_in(target.tool("dump", "-", "--format", "json").stdout)
        self.check_all(state, begin, end)
        for group in GROUPS:
            if state.get(group[0]) != state.get(group[1]):
                self.wrong(f"it has a part of a transaction on {group}")
        if number in self.after_loss_of_volume and not target.tool(
                "volume", "list", "--json").stdout:
            return
        file = target.directory / f"export-{number}"
        target.tool("volume", "export", NAME, file)
        check_image(self, file.read_bytes(), begin, end)
