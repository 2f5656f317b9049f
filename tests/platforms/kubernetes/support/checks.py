"""How a scenario fails, and how it waits."""

import time
from collections.abc import Callable

PATIENCE_S = 180


class Failure(Exception):
    """A command has failed, or a promise is broken."""


def require(holds: object, otherwise: str) -> None:
    if not holds:
        raise Failure(otherwise)


def eventually(check: Callable[[], object], patience_s: float = PATIENCE_S) -> None:
    """Repeats the check until it raises no `Failure`. At the deadline, its last failure counts."""
    deadline = time.monotonic() + patience_s
    while True:
        try:
            check()
            return
        except Failure:
            if time.monotonic() > deadline:
                raise
        time.sleep(1)


def throughout(seconds: float, check: Callable[[], object]) -> None:
    """Repeats a check that must never fail in this time."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        check()
        time.sleep(2)
    check()
