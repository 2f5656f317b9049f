#!/usr/bin/env python3
"""Writes, reads and follows a table through the HTTP API, with the standard library alone.

usage: STORE_TOKEN=… client.py TABLE COUNT URL…

It writes the records {"id": 0, "text": …} up to COUNT, and prints the key and the version of each change that its watch receives.
When a node fails, it continues at the next URL.
"""

import http.client
import json
import os
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from multiprocessing.pool import ThreadPool
from typing import Any

PATIENCE_S = 60


class Cluster:
    """Sends each request to a node that answers."""

    def __init__(self, urls: list[str], token: str) -> None:
        self.urls = list(urls)
        self.token = token

    def open(self, path: str, method: str = "GET", body: Any = None) -> http.client.HTTPResponse:
        """Repeats the request after a failure. That is safe as long as one program writes each key."""
        deadline = time.monotonic() + PATIENCE_S
        data = None if body is None else json.dumps(body).encode()
        while True:
            headers = {"Authorization": f"Bearer {self.token}"}
            request = urllib.request.Request(f"{self.urls[0]}/api/v1/{path}", data, headers, method=method)
            try:
                response: http.client.HTTPResponse = urllib.request.urlopen(request, timeout=15)
                return response
            except (OSError, http.client.HTTPException) as error:
                if isinstance(error, urllib.error.HTTPError) and error.code < 500 and error.code != 429:
                    raise RuntimeError(json.load(error)["error"]["message"]) from error
                if time.monotonic() > deadline:
                    raise
            self.urls.append(self.urls.pop(0))
            time.sleep(0.1)

    def call(self, path: str, method: str = "GET", body: Any = None) -> Any:
        with self.open(path, method, body) as response:
            return json.load(response)

    def follow(self, table: str, after: str) -> Iterator[Any]:
        """Yields each change after a position once, whichever nodes fail."""
        while True:
            try:
                with self.open(f"tables/{table}/watch?from={after}") as stream:
                    for event in events(stream):
                        after = event.get("id", after)
                        if event["event"] == "change":
                            yield json.loads(event["data"])
                        elif event["event"] == "end":
                            return
            except (ConnectionError, TimeoutError, http.client.HTTPException):
                pass
            self.urls.append(self.urls.pop(0))


def events(stream: http.client.HTTPResponse) -> Iterator[dict[str, str]]:
    """Reads server-sent events. One that a broken connection has cut off is dropped."""
    event: dict[str, str] = {}
    for line in stream:
        if line == b"\n":
            yield event
            event = {}
        else:
            name, _, value = line.decode(errors="replace").rstrip("\n").partition(": ")
            event[name] = value


def write_and_read(cluster: Cluster, table: str, count: int) -> None:
    for number in range(count):
        path, record = f"tables/{table}/records?key={number}", {"id": number, "text": f"record {number}"}
        cluster.call(path, "PUT", record)
        read = cluster.call(f"{path}&read=linearizable")["records"][0]["record"]
        if read != record:
            sys.exit(f"wrote {record}, and read {read}")


def print_changes(cluster: Cluster, table: str, position: str, last_key: int) -> None:
    for change in cluster.follow(table, position):
        print(change.get("key"), change.get("version"), flush=True)
        if change.get("key") == last_key:
            return


def main() -> None:
    if len(sys.argv) < 4 or "STORE_TOKEN" not in os.environ:
        sys.exit(__doc__)
    table, count, urls, token = sys.argv[1], int(sys.argv[2]), sys.argv[3:], os.environ["STORE_TOKEN"]
    position = Cluster(urls, token).call(f"tables/{table}/records?limit=1")["position"]
    with ThreadPool(1) as pool:
        follower = pool.apply_async(print_changes, (Cluster(urls, token), table, position, count - 1))
        write_and_read(Cluster(urls, token), table, count)
        follower.get()


if __name__ == "__main__":
    main()
