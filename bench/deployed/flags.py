"""The command line of run.py."""
import argparse
import dataclasses
import shlex
import textwrap
from pathlib import Path
from typing import Any, Callable

from setups import DEFAULT_SETUPS, SETUPS, Conditions

DEFAULTS = Conditions(
    clients=64, value_bytes=1000, put_rates=[1000, 3000, 10000, 20000], get_rates=[3000],
    seconds=0.8, rounds=2, fill_percent=60, pool_mib=384,
    serve_flags="", coordinator_flags="", valkey_flags="", etcd_flags="")


def within(low: float, high: float) -> Callable[[str], Any]:
    def number(text: str) -> float:
        if not low <= (value := type(low)(text)) <= high:
            raise argparse.ArgumentTypeError(f"{text} is not between {low} and {high}")
        return value
    return number


def rates(text: str) -> list[int]:
    return sorted(set(map(within(1, 10_000_000), text.split(","))))


def words(text: str) -> str:
    return shlex.join(shlex.split(text))


def stores(text: str) -> list[str]:
    if unknown := set(text.split(",")) - set(SETUPS):
        raise argparse.ArgumentTypeError(f"no store {min(unknown)!r}; --help lists them")
    return [name for name in SETUPS if name in text.split(",")]


CONDITIONS: dict[str, tuple[Callable[[str], Any], str, str]] = {
    "clients": (within(1, 1000), "N", "clients, each with its own connections and one request"),
    "value_bytes": (within(1, 1 << 20), "N", "size of values; cleaned pools take longer with less"),
    "put_rates": (rates, "N,..", "puts per second of the open loops"),
    "get_rates": (rates, "N,..", "gets per second of the open loops"),
    "seconds": (within(0.001, 3600), "S", "duration of each rate in each round"),
    "rounds": (within(1, 100), "N", "times that each store is started and measured"),
    "fill_percent": (within(10, 90), "N", "live data in cleaned pools, of their capacity"),
    "pool_mib": (within(72, 1 << 20), "N", "size of each of Whale's pools"),
    "serve_flags": (words, "FLAGS", "for whale serve, as in --serve-flags='--spin 0us'"),
    "coordinator_flags": (words, "FLAGS", "for whale coordinator"),
    "valkey_flags": (words, "FLAGS", "for Valkey's primary; with spare cores, try --io-threads"),
    "etcd_flags": (words, "FLAGS", "for etcd"),
}


def parse(description: str) -> argparse.Namespace:
    lists = ("Default stores: " + ", ".join(DEFAULT_SETUPS),
             "Others: " + ", ".join(name for name in SETUPS if name not in DEFAULT_SETUPS))
    parser = argparse.ArgumentParser(
        usage="%(prog)s [FLAGS] BUILD", description=description,
        epilog="\n\n".join(textwrap.fill(text, 80, break_on_hyphens=False) for text in lists),
        formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("build", type=Path, metavar="BUILD", help="build directory, such as build/release")
    choice = parser.add_mutually_exclusive_group().add_argument
    choice("--stores", type=stores, default=DEFAULT_SETUPS, metavar="NAME,..",
           help="measure only these")
    choice("--redo", type=stores, metavar="NAME,..",
           help="measure these under the saved conditions, and keep the other saved results")
    choice("--report", action="store_true", help="measure nothing; use the saved results")
    add("--json", type=Path, metavar="FILE",
        help="results, saved after each store (default: BUILD/deployed.json)")
    add("--write", action="store_true", help="rewrite the tables and the plot of the manual")
    add("--plot", type=Path, metavar="FILE", help="draw the plot into this .svg or .png file")
    add("--time-limit", type=within(1, 1 << 20), metavar="S",
        help="skip repeated rounds that would end later; the first round always runs")
    add("--valkey", default="valkey-server", metavar="PROGRAM", help="(default: %(default)s)")
    add("--etcd", default="etcd", metavar="PROGRAM", help="(default: %(default)s)")
    add("--dir", type=Path, default="/var/tmp", help="on the disk to use (default: %(default)s)")
    add("--port", type=within(1024, 65500), help="first of ten ports (default: free ones)")
    group = parser.add_argument_group("conditions")
    for name, (kind, metavar, text) in CONDITIONS.items():
        default = str(getattr(DEFAULTS, name)).strip("[]").replace(" ", "")
        group.add_argument("--" + name.replace("_", "-"), type=kind, metavar=metavar,
                           help=text + (f" (default: {default})" if default else ""))

    flags = parser.parse_args()
    given = {name: value for name in CONDITIONS if (value := getattr(flags, name)) is not None}
    if given and (flags.redo or flags.report):
        parser.error("--redo and --report use the saved conditions; remove --"
                     + min(given).replace("_", "-"))
    if flags.write and not set(DEFAULT_SETUPS) <= set(flags.stores):
        parser.error("--write needs all default stores; use --redo to measure some of them again")
    if flags.plot and flags.plot.suffix not in (".svg", ".png"):
        parser.error("--plot needs a name that ends with .svg or .png")
    flags.json = flags.json or flags.build / "deployed.json"
    if flags.json.exists() and not flags.json.is_file():
        parser.error("--json needs a regular file")
    flags.conditions = dataclasses.replace(DEFAULTS, **given)
    return flags
