"""Starts the programs that run the jobs, one for each language.

A driver's arguments are `whale`, `c` or `resp`, the store's address or Unix socket, and the number
of replicas for which a write over RESP waits. It connects with its first job. Each line of its
input is an Input in JSON, with the name of a job and the value. It calls the job with each batch of
keys, and replies with the seconds that all calls took. It exits if a reply of the store is wrong.
"""
import random
import string
import sys
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Callable

from publishing.lab import Lab
from publishing.stores import Store, Whale
from support.cluster import ROOT
from support.java import jar_of, javac
from support.network import address_of

CPP, C, PYTHON, ASYNCIO, JAVA = "C++", "C", "Python", "Python with asyncio", "Java"
GATEWAY = "gateway"
HERE = Path(__file__).resolve().parent


@cache
def text_of(size: int) -> str:
    """No format has to escape it, and it does not repeat."""
    return "".join(random.Random(size).choices(string.ascii_letters, k=size))


@dataclass(frozen=True)
class Input:
    """The keys of a job. All have the same value."""
    keys: int
    value_bytes: int = 100
    batch: int = 1  # keys in one call
    passes: int = 1  # over all keys; only for jobs that change nothing
    fields: int = 0  # of each key, if the keys are hashes

    @property
    def names(self) -> list[str]:
        return [f"k:{number:08}" for number in range(self.keys)]

    @property
    def value(self) -> str:
        return text_of(self.value_bytes)


RunJob = Callable[[str, Input], float]  # returns seconds


def awaited_by(store: Store) -> int:
    """The argument of WAIT. A gateway needs no WAIT, since it replies after the commit."""
    return store.conditions.replicas - 1 if store.endpoint.get("waits") else 0


def command_of(lab: Lab, interface: str) -> list[object]:
    if interface in (CPP, C, GATEWAY):
        return [lab.program("bench/whale_breadth_driver")]
    if interface == JAVA:
        jar, classes = jar_of(lab.whale), lab.directory()
        javac(classes, "-cp", jar, *HERE.glob("*.java"))
        return ["java", "-Xms512m", "-XX:+AlwaysPreTouch", "-cp", f"{classes}:{jar}", "Driver"]
    assert interface in (PYTHON, ASYNCIO)
    return ["env", f"PYTHONPATH={ROOT / 'client/python'}",
            f"LD_LIBRARY_PATH={Path(lab.program('client/c/libwhale.so.0')).parent}",
            sys.executable, "-B", HERE / "driver.py", *["--asyncio"] * (interface == ASYNCIO)]


def start_driver(lab: Lab, interface: str, store: Store, host: int = 0,
                 awaited_replicas: int = 0, by_unix_socket: bool = False) -> RunJob:
    """The driver runs on `host`, if the store has a network."""
    assert not store.conditions.tls
    if isinstance(store, Whale):
        target = ["c" if interface == C else "whale", store.cluster.address]
    elif by_unix_socket:
        assert store.socket
        target = ["resp", str(store.socket)]
    else:
        server = address_of(store.leader) if store.network else "127.0.0.1"
        target = ["resp", f"{server}:{store.endpoint['port']}"]
    processes = lab.processes()
    processes.launch("driver", *(store.network.at(host) if store.network else ()),
                     *command_of(lab, interface), *target, awaited_replicas or awaited_by(store),
                     piped=True)
    return lambda job, data: float(processes.ask(
        "driver", job=job, keys=data.keys, batch=data.batch, passes=data.passes, value=data.value))
