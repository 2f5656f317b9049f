"""Clients that write through a Service and never repeat a request, and the ledger of their acknowledged writes."""

import http.client
import itertools
import json
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime

from .checks import Failure, eventually, require

DISC_TABLE = "item"
RAM_TABLE = "session"
WRITERS = 4
PAUSE_S = 0.05
# Above the node's own deadline for a write.
REQUEST_TIMEOUT_S = 15


@dataclass
class Traffic:
    """What the writers have seen in one run."""

    acknowledged_at: list[float] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)

    def await_more(self) -> None:
        """Waits until the cluster takes writes, from now on."""
        goal = len(self.acknowledged_at) + 10 * WRITERS
        eventually(lambda: require(len(self.acknowledged_at) >= goal, f"no write succeeds: {self.failures[-3:]}"))

    def longest_pause_s(self) -> float:
        return max(later - earlier for earlier, later in itertools.pairwise(sorted(self.acknowledged_at)))

    def require_no_failure(self) -> None:
        require(not self.failures, f"{len(self.failures)} requests failed:\n" + "\n".join(self.failures[:10]))


class Ledger:
    """Each write has a new key, so a key that is missing later is a lost write."""

    def __init__(self, token: str) -> None:
        self.token = token
        self.keys: dict[str, set[int]] = {DISC_TABLE: set(), RAM_TABLE: set()}
        self._next_key = itertools.count()
        # The clients connect to IP addresses, which the certificate does not name.
        self._tls = ssl.create_default_context(cafile="tls.crt")
        self._tls.check_hostname = False

    @contextmanager
    def writing(self, address: str) -> Iterator[Traffic]:
        """Writes succeed before the body begins, and again after the body has ended."""
        # kube-proxy learns of a new Service's pods a moment after they are ready.
        eventually(lambda: self._read_keys(address, DISC_TABLE))

        traffic = Traffic()
        must_stop = threading.Event()
        writers = [
            threading.Thread(target=self._write, args=(address, number % 2 == 0, traffic, must_stop))
            for number in range(WRITERS)
        ]
        for writer in writers:
            writer.start()

        try:
            traffic.await_more()
            yield traffic
            traffic.await_more()
        finally:
            must_stop.set()
            for writer in writers:
                writer.join()

        print(
            f"{len(traffic.acknowledged_at)} writes acknowledged, {len(traffic.failures)} failed;"
            f" the longest pause was {traffic.longest_pause_s():.1f} s"
        )

    def require_all_writes_at(self, address: str) -> None:
        for table, keys in self.keys.items():
            lost = sorted(keys - self._read_keys(address, table))
            require(not lost, f"{address} lacks {len(lost)} acknowledged writes of the table {table}: {lost[:10]}")

    def _write(self, address: str, keeps_connection: bool, traffic: Traffic, must_stop: threading.Event) -> None:
        """A new connection lets kube-proxy choose a pod again. A kept connection stays with its pod until the node closes it."""
        with closing(self._connection(address)) as connection:
            for table in itertools.cycle(self.keys):
                if must_stop.wait(PAUSE_S):
                    return

                key = next(self._next_key)
                try:
                    self._request(connection, "PUT", f"{table}/records?key={key}", json.dumps({"id": key}))
                except Failure as failure:
                    traffic.failures.append(f"{datetime.now(UTC):%T.%f} {failure}")
                    connection.close()
                    continue

                self.keys[table].add(key)
                traffic.acknowledged_at.append(time.monotonic())
                if not keeps_connection:
                    connection.close()

    def _read_keys(self, address: str, table: str) -> set[int]:
        keys: set[int] = set()
        cursor = ""
        with closing(self._connection(address)) as connection:
            while True:
                path = f"{table}/records?read=linearizable&limit=10000{cursor}"
                page = json.loads(self._request(connection, "GET", path))
                keys.update(row["key"] for row in page["records"])
                if not page["next"]:
                    return keys
                cursor = f"&cursor={page['next']}"

    def _connection(self, address: str) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(address, 7180, timeout=REQUEST_TIMEOUT_S, context=self._tls)

    def _request(self, connection: http.client.HTTPSConnection, method: str, path: str, body: str | None = None) -> str:
        try:
            connection.request(method, f"/api/v1/tables/{path}", body, {"Authorization": f"Bearer {self.token}"})
            response = connection.getresponse()
            answer = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"{method} {path}: {error!r}") from None

        require(response.status == 200, f"{method} {path}: status {response.status}: {answer}")
        return answer
