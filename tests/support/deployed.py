"""The environment of an operator's shell, for tests of what must ignore it."""
import contextlib
import select
import socket
from pathlib import Path
from typing import Iterator


@contextlib.contextmanager
def deployed_environment(directory: Path) -> Iterator[dict[str, str]]:
    """Yields the variables, and raises at the end if anything has used that cluster's address or
    directory. The other files do not exist, so a command that takes one of them fails."""
    files = directory / "deployed"
    with socket.create_server(("127.0.0.1", 0)) as coordinator:
        yield {"WHALE_CLUSTER": f"127.0.0.1:{coordinator.getsockname()[1]}",
               **{f"WHALE_{name}": str(files / name)
                  for name in ("CONFIG", "DIR", "TOKEN_FILE", "TLS_CA", "TLS_CERT", "TLS_KEY")}}
        if select.select([coordinator], [], [], 0)[0] or files.exists():
            raise AssertionError("the deployed cluster was used")
