"""Runs of YCSB as their JSON files describe them, and their groups of equal settings.

Each field is a setting unless it is listed here. So if the JSON gains a field, runs that differ in
it get separate curves."""
from typing import Any, Iterator, Optional, Sequence

from remote import Failure

# They change how long a run is, or which keys it takes, but not the system under test.
NO_SETTINGS = {"operations", "max_time_ms", "warmup_ms", "interval_ms", "seed", "table"}
# `whale bench ycsb --dev` sizes its pools for the length of the run.
SERVER_DETAILS = {"server", "alive", "pool_segments"}
STORES = {"whale": "Whale", "valkey": "Valkey", "redis": "Redis"}
FIRST_IN_LABELS = ["value_bytes", "mirrors", "wait"]
KEPT_SHARE = 0.95  # of its rate, which a run must achieve


def cluster_fields(cluster: Any) -> Iterator[tuple[str, Any]]:
    """If the shards or the servers differ in a field, its value is a list."""
    shards = [{**one["policy"], "replicas": len(one["chain"])} for one in cluster["shards"]]
    servers = [one for one in cluster["servers"] if one["alive"]]
    yield from {"shards": len(shards), "servers": len(servers), "key_tags": cluster["key_tags"],
                "version": cluster["version"]}.items()
    for entries in (shards, servers):
        for name in sorted({name for entry in entries for name in entry} - SERVER_DETAILS):
            values = sorted({entry[name] for entry in entries if name in entry})
            yield name, values[0] if len(values) == 1 else values


def fields_of(data: Any) -> dict[str, Any]:
    """Returns what describes a run, without the nesting of the JSON."""
    fields = {"store": "whale", **data, "phase": data["phases"][-1]["phase"]}
    for name in ("benchmark", "phases", "verified"):
        del fields[name]
    fields.update(fields.pop("properties", {}))
    if fields.get("insertcount") == data["records"]:
        del fields["insertcount"]
    for name, value in fields.pop("client", {}).items():
        fields[f"client_{name}" if name in fields else name] = value
    summary = fields.pop("policy")
    if "cluster" in fields:
        fields.update(cluster_fields(fields.pop("cluster")))
    elif "=" in summary:  # release 0.20.0 has only this
        for name, value in (part.split("=") for part in summary.split(",")):
            fields[name.replace("-", "_")] = int(value)
    return {name: value for name, value in fields.items() if value not in ("unknown", "", [])}


class Run:
    """The last phase of a file. Malformed data raises a built-in exception."""

    def __init__(self, name: str, data: Any) -> None:
        self.name, self.fields, self.phase = name, fields_of(data), data["phases"][-1]
        self.kinds: dict[str, Any] = self.phase.get("kinds", {})
        self.throughput: float = self.phase["operations_per_second"]
        if "failed" not in self.phase:  # release 0.20.0 counted failed operations, too
            failed = sum(one["failed"] + one["wrong_value"] for one in self.kinds.values())
            self.throughput = (max(self.phase["operations"] - failed, 0) * 1000
                               / self.phase["elapsed_ms"])

    def is_saturated(self) -> bool:
        return not 0 < KEPT_SHARE * self.fields["rate"] <= self.throughput

    def latency_us(self, kind: str, percentile: str) -> Optional[float]:
        """Failed operations have none."""
        one = self.kinds.get(kind)
        return one[f"{percentile}_us"] if one and one["ok"] + one["not_found"] else None

    def copies(self) -> dict[int, float]:
        """Returns the share of the puts that had each number of copies at their replies."""
        counts = self.phase.get("copies", {})
        return {int(copies): count / sum(counts.values()) for copies, count in counts.items()}

    def mean_copies(self) -> Optional[float]:
        return sum(copies * share for copies, share in self.copies().items()) or None

    def sent_per_byte(self) -> Optional[float]:
        counts = self.phase.get("primaries")
        if not counts or not counts["written_bytes"] or not self.phase["written_bytes"]:
            return None
        return float(counts["sent_bytes"] / counts["written_bytes"])


def text_of(value: Any) -> str:
    if isinstance(value, dict):
        return " ".join(f"{name}={text_of(one)}" for name, one in value.items() if one)
    if isinstance(value, list):
        return "/".join(map(text_of, value))
    return f"{value:.12g}" if isinstance(value, float) else str(value)


def setting_text(name: str, value: Any) -> str:
    if name == "value_bytes":
        return next((f"{value // unit} {text}" for unit, text in ((1 << 20, "MiB"), (1024, "KiB"))
                     if value and value % unit == 0), f"{value} B")
    forms = {"mirrors": "{} mirror" if value == 1 else "{} mirrors", "wait": "WAIT {}",
             "pipeline": "{} in flight"}
    return forms[name].format(text_of(value)) if name in forms else f"{name} {text_of(value)}"


def label_of(own: dict[str, Any], groups: Sequence[dict[str, Any]]) -> str:
    """Names the settings in which this group differs from comparable ones."""
    def differs(name: str) -> bool:
        # Beside Whale, a Valkey that waits for no replica must not pass for a replicated one.
        if name in ("mirrors", "wait") and any(other["store"] != own["store"] for other in groups):
            return True
        is_common = all(name in other for other in groups)
        return name != "store" and any(other.get(name) != own[name] for other in groups
                                       if is_common or other["store"] == own["store"])

    names = [name for name in dict.fromkeys([*FIRST_IN_LABELS, *own])
             if name in own and differs(name)]
    if "workload" in names and all(other["proportions"] == own["proportions"] for other in groups
                                   if other["workload"] == own["workload"]):
        names = [name for name in names if name != "proportions"]
    return ", ".join([STORES.get(own["store"], own["store"]),
                      *(setting_text(name, own[name]) for name in names)])


def grouped(runs: Sequence[Run], x: str) -> dict[str, list[Run]]:
    """Returns the runs by the label of their curve. Within a curve, only the field `x` varies."""
    for run in runs:
        if x not in run.fields:
            raise Failure(f"--x: {run.name} has no field {x}; all these runs have " + ", ".join(
                sorted(name for name in run.fields if all(name in one.fields for one in runs))))
    ignored = {*NO_SETTINGS, x, *["proportions"] * (x == "workload")}
    settings = [{"store": "", **{name: value for name, value in run.fields.items()
                                 if name not in ignored}} for run in runs]
    curves: dict[str, list[Run]] = {}
    for run, own in zip(runs, settings):
        curves.setdefault(label_of(own, settings).strip(", "), []).append(run)
    assert all(settings[runs.index(run)] == settings[runs.index(curve[0])]
               for curve in curves.values() for run in curve)
    return curves
