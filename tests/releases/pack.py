#!/usr/bin/python3
"""Packs the content of a directory as samples/NAME.tar.xz, with holes for its zeros.

  pack.py DIRECTORY NAME

Pools are mostly zeros, but allocated, so `tar --sparse` alone would keep them, and each test
would unpack gigabytes. The archive is stored only if it unpacks to the same bytes.
"""
import shutil
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.processes import run  # noqa: E402


def pack(directory: Path, name: str) -> None:
    with tempfile.TemporaryDirectory() as work:
        sparse, archive, unpacked = (Path(work, one) for one in ("sparse", "archive", "unpacked"))
        # The tests count TTLs from the files' times.
        run("cp", "--archive", "--sparse=always", "--reflink=never", directory, sparse)
        run("tar", "--sparse", "--owner=0", "--group=0", "-I", "xz -2", "-cf", archive,
            "-C", sparse, *sorted(path.name for path in sparse.iterdir()))
        unpacked.mkdir()
        run("tar", "-xSf", archive, "-C", unpacked)
        run("diff", "--recursive", "--brief", directory, unpacked)
        shutil.copyfile(archive, Path(__file__).resolve().parent / "samples" / f"{name}.tar.xz")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    pack(Path(sys.argv[1]), sys.argv[2])
