#!/usr/bin/env python3
"""Crosses all readers and writers with events, and with pairs of them, on real processes.

  crossing_test.py WHALE                    a sample
  crossing_test.py WHALE FIRST..LAST        these seeds; 132 in a row have all events and pairs
  crossing_test.py WHALE EVENT[+EVENT]...   such as split+failover

A seed decides the events and what they choose, but not the timing. `whale_sim --crossing`
does the same deterministically, for all that runs in the simulator.
"""
import random
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(1, str(Path(__file__).resolve().parents[1]))

from backup_row import Backup  # noqa: E402
from events import EVENTS  # noqa: E402
from judge import now, number_in  # noqa: E402
from rows import PREFIX, Count, Get, Put, Transaction  # noqa: E402
from stage import Stage  # noqa: E402
from support.cluster import (  # noqa: E402
    COORDINATOR, Cluster, import_sdk, reserve_ports, sample_or_full)
from tool_rows import Dump, List, Watch  # noqa: E402
from volume_rows import Export, Volume  # noqa: E402

ROWS = (Put, Transaction, Volume, Get, Count, List, Dump, Watch, Export, Backup)
SAMPLE = ["split+failover", "declare-lost+recover"] + sample_or_full(
    [], ["absent-replacement+graceful-restart", "drain+old-pool", "rollback"])


def events_of(seed):
    names = list(EVENTS)
    second = seed // len(names) % (len(names) + 1)
    return [names[seed % len(names)]] + ([names[second - 1]] if second else [])


def seeds_of(argument):
    if ".." in argument:
        first, last = argument.split("..")
        return range(int(first), int(last) + 1)
    for seed in range(len(EVENTS) * (len(EVENTS) + 1)):
        if "+".join(events_of(seed)) == argument:
            return [seed]
    sys.exit(f"{argument} is no range of seeds, and no event or pair of {', '.join(EVENTS)}")


def cross(stage, names):
    if "rollback" in names:
        stage.save("snapshot", COORDINATOR, *stage.servers)
        stage.let_rows_work()

    def run(index, meanwhile=lambda: None):
        if index < len(names):
            EVENTS[names[index]](stage, meanwhile)
    if stage.random.random() < 0.3:
        run(0)
        run(1)
    else:
        run(0, lambda: run(1))


def stop(stage, rows):
    for row in rows:
        row.stopping.set()
    for row in rows:
        if isinstance(row, Watch):
            row.close()
        stage.wait(f"{row.name} to stop", lambda: not row.is_alive())
        row.close()


def finish(stage):
    stage.finish_plans()
    stage.let_rows_work()
    stop(stage, [row for row in stage.rows if row.writes])
    began = now()
    with stage.sdk.connect(stage.cluster.address, timeout=60) as client:
        state = {key: number_in(client.get(key)) for key in stage.judge.keys(PREFIX)}
    stage.rows[0].check_all(state, began, now())
    for row in stage.rows:
        row.finish(state)
    stop(stage, stage.rows)


def run_seed(whale, sdk, port, seed):
    with tempfile.TemporaryDirectory(prefix="whale-crossing.") as directory, \
            Cluster(whale, Path(directory), port, shards=2) as cluster:
        stage = Stage(cluster, sdk, random.Random(seed))
        stage.form()
        try:
            for row in ROWS:
                stage.rows.append(row(stage))
                stage.rows[-1].start()
            stage.let_rows_work()
            cross(stage, events_of(seed))
            finish(stage)
        finally:
            for row in stage.rows:
                row.stopping.set()
                if isinstance(row, Watch):
                    row.close()
        calls = ", ".join(f"{row.name} {row.successes}/{row.errors}" for row in stage.rows)
        stage.kill()
        stage.rows[ROWS.index(Backup)].restore_some()
        assert not stage.judge.problems, stage.judge.problems[0]
        return calls


def main():
    whale = sys.argv[1]
    sdk, port = import_sdk(whale), reserve_ports()
    for seed in [seed for argument in sys.argv[2:] or SAMPLE for seed in seeds_of(argument)]:
        print(f"seeds {seed}..{seed}, {'+'.join(events_of(seed))}:", flush=True)
        began = now()
        calls = run_seed(whale, sdk, port, seed)
        print(f"  passed in {now() - began:.0f} s; successes/errors: {calls}", flush=True)


if __name__ == "__main__":
    main()
