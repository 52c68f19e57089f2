"""The rows of the comparison, and the conditions that all of them share."""
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PIPELINE_DEPTH = 32
# Where the data is, and who sends requests.
DISK, MEMORY, PIPELINE = "disk", "memory", "pipeline"


@dataclass(frozen=True)
class Setup:
    group: str
    system: str
    title: str  # {version} is that of the system
    cleaned: bool = False
    fabric: str = "tcp"
    coordinator_flags: tuple[str, ...] = ()
    stock: bool = False  # Valkey without the fixes for its stalls
    in_readme: bool = True
    is_default: bool = True


def _setups(group: str) -> dict[str, Setup]:
    return {
        f"whale-{group}": Setup(group, "whale", "Whale"),
        f"whale-{group}-cleaned": Setup(group, "whale", "Whale, cleaned pools", cleaned=True),
        f"whale-{group}-one-primary": Setup(
            group, "whale", "Whale, `--primaries-on 1`", coordinator_flags=("--primaries-on", "1"),
            in_readme=False, is_default=group == MEMORY),
        f"gateway-{group}": Setup(group, "gateway", "Whale's Redis gateway"),
        f"gateway-{group}-cleaned": Setup(group, "gateway", "Whale's Redis gateway, cleaned pools",
                                          cleaned=True, in_readme=False, is_default=False),
        f"valkey-{group}": Setup(group, "valkey", "{version}, `WAIT 2`"),
        f"valkey-{group}-stock": Setup(group, "valkey", "{version} with its stalls", stock=True,
                                       in_readme=False, is_default=False),
        f"etcd-{group}": Setup(group, "etcd", "{version}, no client TLS",
                               in_readme=group == DISK),
        f"floor-{group}": Setup(group, "floor", "floor: only the I/O"),
    }


SETUPS = {
    **_setups(DISK),
    **_setups(MEMORY),
    "whale-pipeline": Setup(PIPELINE, "whale", "Whale"),
    "whale-shm": Setup(PIPELINE, "whale", "Whale over shared memory, no TLS", fabric="shm"),
    "valkey-pipeline": Setup(PIPELINE, "valkey", "{version}, one `WAIT 2` per packet"),
}
DEFAULT_SETUPS = [name for name, setup in SETUPS.items() if setup.is_default]


@dataclass(frozen=True)
class Conditions:
    """Each field is a flag of run.py. Only results of equal conditions share a file."""
    clients: int
    value_bytes: int
    put_rates: list[int]
    get_rates: list[int]
    seconds: float
    rounds: int
    fill_percent: int
    pool_mib: int
    serve_flags: str
    coordinator_flags: str
    valkey_flags: str
    etcd_flags: str

    @property
    def fresh_keys(self) -> int:
        """So few that a segment has hardly a live record by the time it is reused."""
        return max(1, min(10_000, (self.pool_mib << 20) // 36 // self.value_bytes))


@dataclass(frozen=True)
class Host:
    """Where programs, files and ports are."""
    build: Path
    valkey: str
    etcd: str
    disk: Path
    access: Path  # of deploy/make_access.sh
    port: int

    @property
    def whale(self) -> Path:
        return self.build / "tools/whale"

    @property
    def driver(self) -> Path:
        return self.build / "bench/deployed/whale_deployed_driver"
