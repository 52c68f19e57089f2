"""The columns: what happens to a cluster while all rows read and write.

An event calls `meanwhile` once, at the moment when the cluster is most vulnerable.
That is the second event of a pair, or nothing, and it may heal the cluster. To add
an event, write a function and name it in EVENTS.
"""
from judge import Excuse, now
from stage import ABSENT_SERVER, members_of
from support.cluster import COORDINATOR


def holds_nothing(server):
    return lambda shards: all(server not in members_of(shard) for shard in shards)


def failover(stage, meanwhile):
    server = stage.victim()
    stage.kill(server)
    if stage.random.random() < 0.5 and sum(map(stage.runs, stage.servers)) == stage.replicas:
        stage.wait("a failover", lambda: all(
            server not in members_of(shard) or not shard["active"] for shard in stage.shards()))
    meanwhile()
    stage.start(server)


def graceful_restart(stage, meanwhile):
    server = stage.victim()
    stage.start(server)
    process = stage.stop_gracefully(server)
    meanwhile()
    stage.wait("a server to exit", lambda: process.poll() is not None)
    stage.start(server)


def split(stage, meanwhile):
    count = len(stage.shards()) + 1
    stage.plan("split", "--shards", count, "--end-atomicity",
               is_done=lambda shards: len(shards) >= count)
    meanwhile()


def drain(stage, meanwhile):
    server = stage.victim()
    stage.plan("drain", server, is_done=holds_nothing(server))
    meanwhile()


def absent_replacement(stage, meanwhile):
    """The old server must go on serving, whatever happens to it meanwhile."""
    server, absent = stage.victim(), ABSENT_SERVER + len(stage.waiters)
    is_needed = any(server in members_of(shard) and server in shard["placed"]
                    for shard in stage.shards())
    if is_needed and stage.plan("replace-server", server, absent, is_done=lambda _: False):
        stage.replacements[absent] = server
    meanwhile()
    stage.heal()
    stage.call_off_replacements()


def undone_plan(stage, meanwhile):
    if stage.random.random() < 0.5:
        split(stage, lambda: None)
        undo = ("split", "--cancel")
    else:
        server = stage.victim()
        is_planned = stage.plan("drain", server, is_done=holds_nothing(server))
        undo = ("add-server", server) if is_planned else ("balance",)
    stage.plans_changed_at = now()
    stage.admin(*undo)
    meanwhile()


def recover(stage, meanwhile):
    """The store is lost. Sometimes a pool goes with it, or all servers restart."""
    lost = [COORDINATOR]
    if stage.replicas > 2 and stage.random.random() < 0.3:
        stage.heal()
        lost.append(stage.victim())
    was_split = len(stage.shards()) != 2 or stage.status().get("split")
    with stage.judge.excuse(Excuse.OUTAGE, *([Excuse.FEED_GAP] if was_split else [])):
        stage.plans_changed_at = now()
        stage.kill(*(lost if stage.random.random() < 0.7 else []))
        for member in lost:
            stage.cluster.wipe(member)
        stage.start()
        stage.wait("the coordinator", stage.status)
        meanwhile()
        stage.heal()


def declare_lost(stage, meanwhile):
    """All pools of a shard are lost. Other shards may have some on these servers."""
    stage.heal()
    stage.call_off_replacements()
    stage.finish_plans()
    shards = stage.shards()
    servers = members_of(stage.random.choice(shards))
    lost = [shard["shard"] for shard in shards if members_of(shard) <= servers]
    with stage.judge.excuse(Excuse.OUTAGE):
        stage.kill(*servers)
        for server in servers:
            stage.cluster.wipe(server)
        stage.start()
        stage.wait("the loss to show", lambda: not any(
            stage.shards()[shard]["active"] for shard in lost))
        with stage.judge.excuse(Excuse.LOSS):
            for shard in lost:
                stage.wait(f"shard {shard} to be declared lost", lambda: stage.admin(
                    "declare-lost", shard, "--confirm", "--discard-remains")
                    and stage.shards()[shard]["lost_writes"])
            if stage.replicas > 2:  # the manual's advice for shards with one survivor
                stage.admin("set-policy", "--min-replicas", 1)
            stage.heal()
        stage.admin("set-policy", "--min-replicas", stage.replicas - 1)
    meanwhile()


def rollback(stage, meanwhile):
    with stage.judge.excuse(Excuse.OUTAGE, Excuse.ROLLBACK):
        stage.plans_changed_at = now()
        stage.kill()
        stage.put_back("snapshot", COORDINATOR, *stage.servers)
        stage.heal()
    meanwhile()


def old_pool(stage, meanwhile):
    """All processes end. One server returns first, with an old copy of its pool."""
    stage.heal()
    server = stage.victim()
    stage.save("old", server)
    stage.let_rows_work([row for row in stage.rows if row.writes])
    stage.heal()
    with stage.judge.excuse(Excuse.OUTAGE):
        stage.kill()
        stage.put_back("old", server)
        stage.start(COORDINATOR, server)
        # By then it has decided whether to continue alone.
        stage.wait("the others' leases to end", lambda: (shards := stage.shards()) and not any(
            "lease is over" in shard.get("why_not", "") for shard in shards))
        meanwhile()
        stage.heal()


def full_pool(stage, meanwhile):
    sdk, keys = stage.sdk, []
    stage.heal()
    with stage.judge.excuse(Excuse.FULL, Excuse.FEED_GAP):
        with sdk.connect(stage.cluster.address, timeout=60) as client:
            # One tag, so that one shard is full. Ever smaller values leave no space.
            for size in (1 << 20, 1 << 15, 1 << 10):
                try:
                    while True:
                        keys.append(f"filler{{f}}{len(keys)}")
                        client.put(keys[-1], bytes(size))
                except sdk.ResourceExhausted:
                    pass
        meanwhile()
        stage.heal()
        with sdk.connect(stage.cluster.address, timeout=60) as client:
            for key in keys:
                client.delete(key)
        stage.let_rows_work([row for row in stage.rows if row.writes])


EVENTS = {event.__name__.replace("_", "-"): event for event in (
    failover, graceful_restart, split, drain, absent_replacement, undone_plan, recover,
    declare_lost, rollback, old_pool, full_pool)}
