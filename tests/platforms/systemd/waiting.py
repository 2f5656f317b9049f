"""Checks that fail with a reason, at once or after a deadline."""

import time
from collections.abc import Callable

PATIENCE_S = 120


class Failed(Exception):
    """The product or the manual has not kept a promise."""


def require(holds: bool, otherwise: str) -> None:
    if not holds:
        raise Failed(otherwise)


def wait_until(what: str, holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        require(time.monotonic() < deadline, f"waited {PATIENCE_S} s in vain until {what}")
        time.sleep(0.3)
