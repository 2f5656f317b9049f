"""Three nodes that were installed as the manual says, and their clients."""

import subprocess
from pathlib import Path

from machine import Machine
from node import DATA_DIR, Node
from waiting import require, wait_until
from writers import TABLE, Writers

RAM_TABLE = "session"


class Cluster:
    def __init__(self, tree: Path, folder: Path, program: Path) -> None:
        self.program = program
        self.secret = folder / "cluster.secret"
        subprocess.run([program, "secret", "new", self.secret], check=True, capture_output=True)

        self.nodes = [Node(number, Machine(number, tree, folder)) for number in (1, 2, 3)]
        self.writers: Writers

    def set_up(self, node: Node) -> None:
        node.machine.boot()
        node.install(self.program, self.secret)

    def start_writers(self) -> None:
        first = self.nodes[0]
        for table, mode in (TABLE, "disc"), (RAM_TABLE, "ram"):
            first.run(f"store-admin table create {table} --kind set --copy {mode} --field id:u64 --key id")

        token = first.run("store-admin token create writers --role write")
        self.writers = Writers([node.machine for node in self.nodes], token)

    def leader(self) -> Node:
        status = self.nodes[0].run("store-admin cluster status | grep '^leader '")
        return next(node for node in self.nodes if node.name in status)

    def await_three_voters(self) -> None:
        for node in self.nodes:
            node.await_ready()

        is_whole = "store-admin cluster status | grep '^voters  *3, 1 more may fail'"
        wait_until("all nodes count three voters", lambda: all(node.succeeds(is_whole) for node in self.nodes))

    def check(self) -> None:
        """The cluster is whole, takes writes at each node, and has lost no acknowledged write."""
        self.await_three_voters()
        self.writers.await_progress()

        # Taken before the reads, which therefore must see each of these writes.
        acknowledged = self.writers.acknowledged()
        for node in self.nodes:
            lost = sorted(acknowledged - node.ids(TABLE))
            require(not lost, f"{node.name} lacks {len(lost)} acknowledged writes, such as {lost[:5]}")

            foreign = node.run(f"find {DATA_DIR}/ -ignore_readdir_race ! -uid $(stat --dereference --format %u {DATA_DIR})")
            require(not foreign, f"on {node.name}, these files are not the service's:\n{foreign}")

        self.nodes[0].run("store-admin verify")
