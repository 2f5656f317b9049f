"""Clients that write all the time, one on each machine, and remember what the cluster has acknowledged."""

import ctypes
import http.client
import itertools
import json
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from machine import Machine
from waiting import wait_until

TABLE = "entry"
CLONE_NEWNET = 0x40000000
PAUSE_S = 0.05


class Writer:
    """Uses the HTTP port of its own machine, which `node.env` opens only on loopback."""

    def __init__(self, machine: Machine, token: str, ids: Iterator[int]) -> None:
        self.machine = machine
        self.token = token
        self.ids = ids
        self.acknowledged: list[int] = []
        self.failures: list[str] = []
        self.may_write = threading.Event()
        self.writing = threading.Lock()

        self.may_write.set()
        threading.Thread(target=self._write_forever, daemon=True).start()

    def await_progress(self) -> None:
        enough = len(self.acknowledged) + 20
        wait_until(f"the client on {self.machine.name} writes", lambda: len(self.acknowledged) >= enough)

    def _write_forever(self) -> None:
        # Only this thread moves into the machine's network.
        with self.machine.network.open() as network:
            if ctypes.CDLL(None, use_errno=True).setns(network.fileno(), CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), "setns")

        while True:
            with self.writing:
                if self.may_write.is_set():
                    self._write(next(self.ids))
            time.sleep(PAUSE_S)

    def _write(self, key: int) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", 7180, timeout=60)
        headers = {"Authorization": f"Bearer {self.token}"}
        try:
            connection.request("PUT", f"/api/v1/tables/{TABLE}/records?key={key}", json.dumps({"id": key}), headers)
            answer = connection.getresponse()
            if answer.status in (200, 201):
                self.acknowledged.append(key)
            else:
                self.failures.append(f"{answer.status} {answer.read()!r}")
        except (OSError, http.client.HTTPException) as error:
            self.failures.append(repr(error))
        finally:
            connection.close()


class Writers:
    def __init__(self, machines: list[Machine], token: str) -> None:
        count = len(machines)
        self.each = [Writer(machine, token, itertools.count(first, count)) for first, machine in enumerate(machines)]

    def acknowledged(self) -> set[int]:
        return {key for writer in self.each for key in writer.acknowledged.copy()}

    def await_progress(self) -> None:
        for writer in self.each:
            writer.await_progress()

    def give_up(self, keys: set[int]) -> None:
        """For writes that a test discards on purpose. The writers must be paused."""
        for writer in self.each:
            writer.acknowledged = [key for key in writer.acknowledged if key not in keys]

    @contextmanager
    def paused(self) -> Iterator[None]:
        """No write is under way inside this block."""
        for writer in self.each:
            with writer.writing:
                writer.may_write.clear()
        yield
        for writer in self.each:
            writer.may_write.set()
