"""Follows blocks of the manual on the machines, and checks their cluster."""
import json
import shutil
import tarfile
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from life import manual
from life.machines import HERE, Machines
from support.processes import wait_for

HOSTS = ("host1", "host2", "host3")
NEW_HOSTS = ("new1", "new2", "new3")
APPLICATION = "/usr/local/bin/application.py"
DEFAULTS = {"pool": "256MiB", "wait": "10m", "release": "NEW"}


class Deployment:
    def __init__(self, machines: Machines, files: Path, has_archives: bool) -> None:
        self.machines = machines
        self.files = files
        self.has_archives = has_archives
        self.workers = manual.ARCHIVE_WORKERS if has_archives else 1
        self.login = "user" if has_archives else "root"
        self.blocks = manual.all_blocks()
        self.followed: set[str] = set()
        self.shells: dict[tuple[str, str], str] = defaultdict(str)  # what each has exported
        self.application = ""  # the counter's directory on `app`
        self.valid: list[str] = []
        self.revoked: list[str] = []

    def provide(self, *names: str, release: str = "NEW") -> None:
        """New machines with Whale."""
        self.machines.boot(*names)
        for name in names:
            self.shells[name, "root"] = ""
            self.shells[name, "user"] = f"export WHALE_SSH_USER={self.login}\n"
            shutil.copytree(self.files, self.machines.path(name, "/srv"), dirs_exist_ok=True)
            self.machines.run(name, "ln -s /srv/* /root; ln -s /srv/* /home/user")
            if self.login != "root":
                self.machines.run(name, "rm /root/.ssh/authorized_keys")
            shutil.copy(HERE / "application.py", self.machines.path(name, APPLICATION))
            # A run at the full hour would change which backup is the newest.
            self.set_backup_timer(name, "1d")
            # host2 is as install_packages.sh leaves a machine.
            if name not in HOSTS + NEW_HOSTS or name == "host2":
                self.machines.run(name, "systemctl disable --now etcd")
            self.install(name, release)

    def install(self, name: str, release: str = "NEW") -> None:
        command, = manual.commands_of(self.blocks["deploy#install/2"])
        self.type(command._replace(machine=name), release=release)
        if self.has_archives and name == "app":
            packages = "/usr/lib/python3/dist-packages"
            self.machines.run(name, f"rm -rf {packages}/whale*; "
                                    f"python3 -m zipfile --extract whale-{release}.whl {packages}")

    def directory_of(self, release: str) -> str:
        """The one that its archive has."""
        with tarfile.open(self.files / f"whale-{release}-linux-x86_64.tar.gz") as archive:
            return next(iter(archive)).name

    def servers_of(self, *hosts: int) -> list[int]:
        if self.workers == 1:
            return list(hosts)
        return [100 * host + worker for host in hosts for worker in range(1, self.workers + 1)]

    def set_backup_timer(self, name: str, delay: str) -> None:
        directory = self.machines.path(name, "/etc/systemd/system/whale-backup.timer.d")
        directory.mkdir(exist_ok=True)
        (directory / "delay.conf").write_text(
            f"[Timer]\nOnCalendar=\nOnActiveSec={delay}\nAccuracySec=1\n")

    def type(self, command: manual.Command, **values: str) -> str:
        text, shell = command.text, (command.machine, command.user)
        values = DEFAULTS | values
        if self.has_archives:
            text = manual.for_archive(text, self.blocks)
        if "/opt/" in text:
            values["directory"] = self.directory_of(values["release"])
        for word, substitute in manual.SUBSTITUTES.items():
            if word in text:
                text = text.replace(word, substitute.format_map(values))
        print(f"  {command.machine}: {text}", flush=True)
        if text == "systemctl reboot":  # it may end its own shell
            self.machines.attempt(command.machine, text, command.user)
            self.machines.finish_reboot(command.machine)
            return ""
        output = self.machines.run(command.machine, self.shells[shell] + text, command.user)
        if text.startswith((". ", "export ")):
            # As in a real shell, the variables outlive the file.
            self.shells[shell] = self.machines.run(
                command.machine, f"{self.shells[shell]}{text}\nexport -p", command.user)
        return output

    def follow(self, block: str, **values: str) -> str:
        """Runs each command once, and returns all output."""
        output = "".join(self.type(command, **values)
                         for command in manual.commands_of(self.blocks[block]))
        self.followed.add(block)
        return output

    def admin(self, script: str) -> str:
        return self.machines.run("admin", self.shells["admin", "user"] + script, "user")

    def admin_until(self, script: str) -> None:
        self.machines.until("admin", self.shells["admin", "user"] + script, "user")

    def on_hosts(self, script: str) -> list[str]:
        return [self.machines.run(host, script) for host in HOSTS]

    def token(self, file: str) -> str:
        return self.admin(f"cat access/{file}").strip()

    def start_application(self, task: str, directory: str) -> None:
        self.machines.run("app", f"systemd-run --unit {task} --uid user --working-directory "
                                 f"/home/user/{directory} {APPLICATION} {task}")

    def start_counter(self, expected: int) -> None:
        self.check_counts(expected)
        self.machines.run("app", f"echo {expected} >counts", "user")
        self.start_application("count", self.application)

    def stop_counter(self) -> int:
        self._await_progress()
        self.machines.run("app", "systemctl stop count; ! systemctl is-failed count")
        self.check_counts(self._count())
        return self._count()

    def check_counts(self, expected: int) -> None:
        counts = self._ask_application("read")
        assert set(counts) == {expected}, f"the counts are {counts}, not {expected}"

    def check(self) -> None:
        """What must hold after every step."""
        self.admin_until("whale status --check-host-loss")
        self._await_progress()
        assert self.valid and self.revoked
        accepted = self._ask_application("ask " + " ".join(self.valid + self.revoked))
        assert list(accepted.values()) == [self.valid] * 3, (accepted, self.valid)
        for name in self.gateways():
            self.machines.until("app", f"cd {self.application}; REDISCLI_AUTH=$(cat token) "
                                f"redis-cli --tls --cacert ca.pem -h {name} get count-0 | "
                                "grep -x '[1-9][0-9]*'", "user")
        print(f"  the count is {self._count()}", flush=True)

    def gateways(self) -> list[str]:
        return sorted(self.machines.running.keys() - {"admin", "app"})

    def await_instances(self, query: str, expected: Iterable[str]) -> None:
        """Until Prometheus has results of exactly these processes."""
        def matches() -> bool:
            code, reply = self.machines.attempt(
                "admin", f"curl -sf localhost:9090/api/v1/query --data-urlencode 'query={query}'")
            return code == 0 and set(expected) == {
                row["metric"].get("instance", "") for row in json.loads(reply)["data"]["result"]}
        wait_for(f"{query} of {expected}", matches)

    def explain(self) -> None:
        for name in self.machines.running:
            print(f"== {name} ==\n" + self.machines.attempt(
                name, "journalctl -n 25 -u 'whale-*' -u count -u hold; journalctl -n 5 -u etcd")[1])
        if "admin" in self.machines.running:
            print(self.admin("whale status || true"))

    def _count(self) -> int:
        return int(self.machines.path("app", "/home/user/counts").read_text())

    def _await_progress(self) -> None:
        # The second round from now has begun after this call.
        goal = self._count() + 2
        wait_for("the counter", lambda: self.machines.run("app", "systemctl is-active count")
                 and self._count() >= goal)

    def _ask_application(self, task: str) -> Any:
        output = self.machines.run("app", f"cd {self.application}; {APPLICATION} {task}", "user")
        return json.loads(output.splitlines()[-1])
