"""fio on a volume with three replicas, and on nbdkit's file plugin with one copy."""
import json
from functools import partial
from typing import Iterator

from publishing.lab import Lab
from publishing.rows import Median, Ratio, Row
from publishing.stores import Conditions, Whale
from support.processes import run

PAGES = {"nbd": "docs/benchmarks.md"}
JOBS = {
    "4 KiB random reads, 16 in flight": "--rw=randread --bs=4k --iodepth=16",
    "4 KiB random write and flush": "--rw=randwrite --bs=4k --fsync=1",
    "4 KiB random writes, 16 in flight": "--rw=randwrite --bs=4k --iodepth=16 --end_fsync=1",
    "1 MiB writes, 4 in flight": "--rw=write --bs=1M --iodepth=4 --end_fsync=1"}


def rows(lab: Lab) -> Iterator[Row]:
    size = lab.size(128, 8) << 20
    whale = Whale(lab, Conditions(tls=False), fabric="shm", pool_mib=lab.size(1024, 384))
    processes = lab.processes()
    directory = processes.directory
    with open(directory / "image", "wb") as image:
        image.truncate(size)
    processes.launch("volume", *whale.cluster.command_line(
        "volume", "serve", "disk", "--size", size, "--socket", directory / "volume",
        "--cache", "writeback"))
    processes.launch("file", "nbdkit", "--foreground", "--exit-with-parent",
                     "--unix", directory / "file", "file", directory / "image")

    def fio(server: str, flags: str) -> float:
        text = run("fio", "--name=job", "--ioengine=nbd", f"--size={size}", "--randrepeat=0",
                   f"--uri=nbd+unix:///?socket={directory / server}", "--output-format=json",
                   *flags.split()).stdout
        job = json.loads(text[text.index(b"{"):])["jobs"][0]
        return float(job["read"]["iops"] + job["write"]["iops"])
    for server in "volume", "file":  # so that reads find data
        processes.wait_for(server, (directory / server).exists)
        fio(server, "--rw=write --bs=1M --end_fsync=1")
    for title, flags in JOBS.items():
        rates = lab.alternate(title, {
            server: partial(fio, server, f"{flags} --time_based --runtime={lab.size(700, 50)}ms")
            for server in ("volume", "file")}, turns=7, warm_up=False)
        yield Row({"requests/s, shared memory": title}, {
            "volume, three replicas": Median(rates["volume"]),
            "nbdkit, one copy in memory": Median(rates["file"]),
            "ratio": Ratio(rates["volume"], rates["file"])})
