"""Repeats a step in a thread while a scenario goes on."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager


@contextmanager
def repeating(step: Callable[[], None], pause_s: float) -> Iterator[None]:
    """Each step follows a pause. The last step has ended when the block is left."""
    must_stop = threading.Event()

    def repeat() -> None:
        while not must_stop.wait(pause_s):
            step()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        must_stop.set()
        thread.join()
