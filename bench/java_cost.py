#!/usr/bin/python3 -B
"""Compares the time of a get and a put from Java with that from C.

One thread of each takes turns with 1,000 bytes, on three replicas over TCP.
"""
import argparse
import re
import sys
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.append(str(ROOT / "tests"))
from publishing.lab import Lab  # noqa: E402
from publishing.pages import cell  # noqa: E402
from publishing.rows import Median, Ratio  # noqa: E402
from publishing.stores import Conditions, Whale  # noqa: E402
from support.java import SHORT_RUN, jar_of, javac  # noqa: E402
from support.processes import Failure, Process, run  # noqa: E402


def median_us(program: Process, kind: str, calls: int) -> float:
    assert program.stdin and program.stdout
    program.stdin.write(f"{kind} {calls}\n".encode())
    program.stdin.flush()
    if not (line := program.stdout.readline()):
        raise Failure("a client has exited")
    return int(line) / 1000


def start_java(lab: Lab, cluster: str, *flags: str) -> Process:
    classes, jar = lab.directory(), jar_of(lab.whale)
    javac(classes, "-cp", jar, ROOT / "bench/java/Cost.java")
    return lab.processes().launch("java", "java", "-Xms64m", "-Xmx64m", "-XX:+AlwaysPreTouch",
                                  *flags, "-cp", f"{jar}:{classes}", "Cost", cluster, piped=True)


def start_c(lab: Lab, cluster: str) -> Process:
    program = lab.build / "client/java/cost"
    run("cc", "-O2", "-I", ROOT / "client/include", ROOT / "bench/java/cost.c", "-o", program,
        lab.program("client/c/libwhale.so.0"), f"-Wl,-rpath,{lab.build}/client/c")
    return lab.processes().launch("c", program, cluster, piped=True)


def compare(lab: Lab) -> None:
    cluster = Whale(lab, Conditions(tls=False), shards=1, pool_mib=128).cluster.address
    programs = {"Java": start_java(lab, cluster), "C": start_c(lab, cluster)}
    for kind, calls in ("put", 200), ("get", 600):
        median_us(programs["Java"], kind, 50 * calls)  # for the JVM's compiler
        times = lab.alternate(kind, {name: partial(median_us, program, kind, calls)
                                     for name, program in programs.items()}, turns=60)
        print(f"{kind}:",
              *(f"{name} {cell(Median(times[name]).summarize())} µs," for name in times),
              "ratio", cell(Ratio(times["Java"], times["C"]).summarize()))


def look_for_leaks(lab: Lab) -> None:
    """The heap is fixed, so a leak either exhausts it or shows in the resident memory."""
    cluster = Whale(lab, Conditions(tls=False, replicas=1), shards=1).cluster.address
    java = start_java(lab, cluster, *SHORT_RUN,
                      "-Djava.util.concurrent.ForkJoinPool.common.parallelism=16")
    median_us(java, "put", 1)
    for calls in range(200_000, 1_200_001, 200_000):
        median_us(java, "mix", 200_000)
        status = Path(f"/proc/{java.pid}/status").read_text()
        print(f"{calls:9,} calls:", re.findall(r"RssAnon:\s*(.*)", status)[0], flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release")
    parser.add_argument("--leaks", action="store_true",
                        help="instead, print the JVM's memory during a million calls of all kinds")
    flags = parser.parse_args()
    lab = Lab(flags.build.resolve())
    with lab.scope():
        (look_for_leaks if flags.leaks else compare)(lab)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"java_cost.py: {failure}")
