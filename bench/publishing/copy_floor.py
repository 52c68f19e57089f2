"""The rates of bench/copy_floor.cc, a store that only copies bytes."""
from publishing.lab import Lab
from publishing.loads import Shape
from support.processes import DEADLINE_SECONDS, Failure


class CopyFloor:
    """It uses no CPU time between its turns."""

    def __init__(self, lab: Lab) -> None:
        self._processes = lab.processes()
        self._process = self._processes.launch(
            "floor", lab.program("bench/whale_copy_floor"), piped=True)

    def rate(self, operation: str, shape: Shape, records: int, seconds: float) -> float:
        """One thread has the requests of all clients in flight. Each of the program's two or
        three ways to copy runs for `seconds`."""
        assert operation in ("put", "get") and seconds >= 0.001
        process = self._process
        assert process.stdin and process.stdout
        self._processes.check()
        process.stdin.write(f"{operation} {shape.in_flight} {shape.value_bytes} {records} "
                            f"{round(1000 * seconds)}\n".encode())
        process.stdin.flush()
        if not (reply := process.stdout.readline()):
            process.wait(DEADLINE_SECONDS)
            raise Failure(f"the floor has exited: {self._processes.log('floor')}")
        return float(reply)
