"""Debian machines with systemd, on a network that no packet can leave. Needs root."""
import os
import shutil
import signal
import subprocess
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

from support.network import Network, address_of
from support.processes import Failure, Processes, children_of, run, wait_for

HERE = Path(__file__).resolve().parent
NAMES = ("admin", "host1", "host2", "host3", "host4", "gateway1", "app", "new1", "new2", "new3")
WITH_BACKUPS = ("host1", "host2", "new1")
DROPPED_CAPABILITIES = ("-sys_time,-sys_module,-sys_rawio,-sys_boot,-sys_pacct,-sys_tty_config,"
                        "-mknod,-syslog,-wake_alarm,-block_suspend,-mac_admin,-mac_override,"
                        "-audit_control,-audit_read")
COMMAND_SECONDS = 660
RETRY_SECONDS = 0.8  # each attempt starts several programs
IN_CGROUP = ("sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"')


def own_cgroup() -> Path:
    mounts = run("findmnt", "-nt", "cgroup2", "-o", "TARGET", code=None).stdout.decode().split()
    if not mounts:
        raise Failure("systemd needs a cgroup2, and none is mounted")
    return Path(mounts[0] + Path("/proc/self/cgroup").read_text().split("0::")[1].strip())


def remove_cgroup(cgroup: Path) -> None:
    wait_for("an empty cgroup", lambda: "populated 0" in (cgroup / "cgroup.events").read_text())
    for directory, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(directory)


class Machines:
    """Each has `root` below a disk of its own. They end with `cleanup`.

    WITH_BACKUPS share /mnt/backup, which is on another file system and outlives them.
    """

    def __init__(self, root: Path, cleanup: ExitStack) -> None:
        self._root = root
        self._disks, self._backups = (
            Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="whale-life.", dir=at)))
            for at in ("/var/tmp", "/dev/shm"))
        self._backups.chmod(0o755)
        self._network = cleanup.enter_context(Network(len(NAMES) - 1, mbit=10000))
        self._cgroup = own_cgroup() / self._disks.name
        self._cgroup.mkdir()
        cleanup.callback(remove_cgroup, self._cgroup)
        self._processes = cleanup.enter_context(Processes(self._disks))
        self.running: dict[str, int] = {}  # the pid of each one's systemd

    def boot(self, *names: str) -> None:
        for name in names:
            self._launch(name)
        for name in names:
            # Before the exec of systemd, a command could still see the real machine's files.
            comm = Path(f"/proc/{self.running[name]}/comm")
            self._processes.wait_for("systemd", lambda: comm.read_text() == "systemd\n", [name])
            self.until(name, "systemctl is-active ssh")

    def finish_reboot(self, name: str) -> None:
        self._await_end(name)
        self.boot(name)

    def cut_power(self, *names: str) -> None:
        for name in names:
            self._set_link(name, "down")  # else the kernel would close its connections
        for name in names:
            os.kill(self.running[name], signal.SIGKILL)
        for name in names:
            self._await_end(name)

    def destroy(self, *names: str) -> None:
        self.cut_power(*names)
        for name in names:
            shutil.rmtree(self._disks / name)

    def path(self, name: str, path: str) -> Path:
        return Path(f"/proc/{self.running[name]}/root{path}")

    def attempt(self, name: str, script: str, user: str = "root") -> tuple[int, str]:
        """Returns the exit code, and both outputs."""
        home = "/root" if user == "root" else f"/home/{user}"
        done = subprocess.run(
            ["nsenter", "--target", str(self.running[name]), "--all", "setpriv", "--bounding-set",
             DROPPED_CAPABILITIES, "--reuid", user, "--regid", user, "--init-groups",
             "--reset-env", "env", "--chdir", home, "bash", "-o", "pipefail", "-ec", script],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, timeout=COMMAND_SECONDS, check=False)
        return done.returncode, done.stdout

    def run(self, name: str, script: str, user: str = "root") -> str:
        code, output = self.attempt(name, script, user)
        if code != 0:
            raise Failure(f"{name}: `{script}` exited with {code}:\n{output}")
        return output

    def refused(self, name: str, script: str, why: str, user: str = "root") -> None:
        code, output = self.attempt(name, script, user)
        if code == 0 or why not in output:
            raise Failure(f"{name}: `{script}` must fail with '{why}'; it gave {code}:\n{output}")

    def until(self, name: str, script: str, user: str = "root") -> None:
        def succeeds() -> bool:
            if self.attempt(name, script, user)[0] == 0:
                return True
            time.sleep(RETRY_SECONDS)
            return False

        with suppress(TimeoutError):
            wait_for(script, succeeds)
            return
        self.run(name, script, user)  # for its message

    def _launch(self, name: str) -> None:
        assert name not in self.running
        disk, cgroup = self._disks / name, self._cgroup / name
        disk.mkdir(exist_ok=True)
        cgroup.mkdir()
        # As on Debian, a machine's own name is on loopback.
        (disk / "hosts").write_text("127.0.0.1 localhost\n" + "".join(
            f"{'127.0.1.1' if other == name else address_of(number)} {other}\n"
            for number, other in enumerate(NAMES)))
        self._set_link(name, "up")
        process = self._processes.launch(
            name, *IN_CGROUP, cgroup, *self._network.at(NAMES.index(name)), "setsid",
            "unshare", "--mount", "--uts", "--ipc", "--cgroup", "--pid", "--fork", "--kill-child",
            HERE / "boot.sh", name, self._root, disk, self._backups if name in WITH_BACKUPS else "",
            environment={"DROPPED_CAPABILITIES": DROPPED_CAPABILITIES})
        # The commands that give the machine its boot id come first, and have children too.
        self.running[name], = self._processes.wait_for(
            "process 1", lambda: Path(f"/proc/{process.pid}/comm").read_text() == "unshare\n"
            and children_of(process.pid), [name])

    def _await_end(self, name: str) -> None:
        self._processes.named[name].wait(COMMAND_SECONDS)
        del self.running[name]
        remove_cgroup(self._cgroup / name)

    def _set_link(self, name: str, state: str) -> None:
        run("ip", "-n", self._network.namespace("switch"), "link", "set",
            f"port{NAMES.index(name)}", state)
