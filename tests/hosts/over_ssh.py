#!/usr/bin/python3
"""bench/cluster.sh on five network namespaces, each with an sshd: over TCP, where a server
loses its cable for a while, and on the mock of libibverbs. Needs root.

    over_ssh.py BUILD

The reports stay in BUILD/hosts.
"""
import json
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.append(str(ROOT / "tests"))
from support.network import Network, address_of  # noqa: E402
from support.pools import POOL_DIRECTORY  # noqa: E402
from support.processes import Processes, run, wait_for  # noqa: E402

HOSTS = range(5)
SSH_PORT, CLUSTER_PORT = 29022, 29100
SMALL = ("--seconds 1 --records 2000 --run-seconds 0.2 --depths 1,4,16 --processes 1 "
         "--pool-bytes 400MiB --timeout 30").split()


def start_sshds(network: Network, sshds: Processes) -> str:
    """Returns the launcher. It uses only keys that are made here."""
    home = sshds.directory
    for key in ("host", "user"):
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", home / key)
    (home / "known").write_text("* " + (home / "host.pub").read_text())
    (home / "sshd_config").write_text(
        f"Port {SSH_PORT}\nHostKey {home}/host\nAuthorizedKeysFile {home}/user.pub\n"
        f"AuthenticationMethods publickey\nStrictModes no\nPidFile none\nSetEnv HOME={home}\n")
    (home / "ssh_config").write_text(
        f"Port {SSH_PORT}\nIdentityFile {home}/user\nIdentityAgent none\nBatchMode yes\n"
        f"UserKnownHostsFile {home}/known\nKexAlgorithms curve25519-sha256\n")
    Path("/run/sshd").mkdir(exist_ok=True)
    for host in HOSTS:
        sshds.launch(host, *network.at(
            host, "/usr/sbin/sshd", "-D", "-e", "-f", home / "sshd_config"))
        sshds.wait_for("sshd", lambda: "listening" in sshds.log(host))
    return f"ssh -F {home}/ssh_config {{host}}"


def is_clean(network: Network, home: Path) -> bool:
    """Only the sshds run, and no pool is left."""
    return (all(len(run("ip", "netns", "pids", network.namespace(host)).stdout.split()) == 1
                for host in HOSTS) and not any(home.glob("whale-bench.*")))


def pull_cable(network: Network, build: Path) -> None:
    def is_excluded() -> bool:
        status = json.loads(run(*network.at(
            0, build / "tools/whale", "status", "--json", "--allow-plaintext",
            "--cluster", f"{address_of(0)}:{CLUSTER_PORT}")).stdout)
        return all(replica["server"] != 1
                   for shard in status["shards"] for replica in shard["replicas"])

    run(*network.at(1, "ip", "link", "set", "link0", "down"))
    wait_for("a failover", is_excluded)
    run(*network.at(1, "ip", "link", "set", "link0", "up"))


def evaluate(network: Network, home: Path, build: Path, name: str, *flags: str) -> None:
    out = build / "hosts" / name
    shutil.rmtree(out, ignore_errors=True)
    script = subprocess.Popen(network.at(
        0, ROOT / "bench/cluster.sh", ",".join(map(address_of, (1, 2, 3))), "--bin", build,
        "--clients", f"{address_of(0)},{address_of(4)}", "--dir", home, "--out", out,
        "--port", CLUSTER_PORT, "--serve-flags", "--spin 0", *SMALL, *flags))
    try:
        wait_for("the checked load", lambda: script.poll() is not None or any(
            log.read_text().count("load:") > 2 for log in out.glob("logs/*verify*.err")), 600)
        if name == "tcp":
            pull_cable(network, build)
        elif name == "interrupted":
            script.send_signal(signal.SIGINT)
        assert script.wait(1800) == (130 if name == "interrupted" else 0)
    finally:
        script.terminate()
        script.wait()
    wait_for("the hosts to be clean", lambda: is_clean(network, home))
    plots = (out / "report.html").read_text().count("<img")
    assert plots == {"tcp": 5, "mock": 6, "interrupted": 0}[name], plots


def main(build: Path) -> None:
    mock = shlex.quote(shlex.quote(str(next(build.glob("fabric/**/libwhale_mock_verbs.so")))))
    with tempfile.TemporaryDirectory(prefix="whale-hosts.", dir=POOL_DIRECTORY) as directory, \
            Network(servers=len(HOSTS) - 1, mbit=10_000) as network, \
            Processes(home := Path(directory)) as sshds:
        ssh = start_sshds(network, sshds)
        evaluate(network, home, build, "interrupted", "--launch", ssh)
        evaluate(network, home, build, "tcp", "--launch", ssh, "--verify-seconds", "20")
        evaluate(network, home, build, "mock", "--fabric", "verbs", "--verify-seconds", "5",
                 "--launch", f"{ssh} env LD_PRELOAD={mock} MOCK_VERBS_DIR={home}")


if __name__ == "__main__":
    if len(sys.argv) != 2 or not Path(sys.argv[1]).is_dir():
        sys.exit(__doc__)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    main(Path(sys.argv[1]).resolve())
