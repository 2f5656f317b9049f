"""The service `tabularaft` on one machine, as its operator sees it."""

import json
import shutil
from pathlib import Path

from machine import Machine
from manual import REPOSITORY, Section, adapted
from waiting import require, wait_until

DATA_DIR = "/var/lib/tabularaft"
DEPLOY = REPOSITORY / "tools/deploy"
# The address in the examples of the manual and in `node.env`.
EXAMPLE_ADDRESS = "10.0.0.1:7100"


class Node:
    def __init__(self, number: int, machine: Machine) -> None:
        self.machine = machine
        self.name = f"n{number}@{machine.ip}"
        self.address = f"{machine.ip}:7100"

        variables = Section("deployment.md", "systemd").block("export ")
        self.variables = adapted(variables, {EXAMPLE_ADDRESS: self.address})

    def install(self, program: Path, secret: Path) -> None:
        for source, name in (program, "store-admin"), (secret, "cluster.secret"):
            shutil.copy(source, self.machine.operator_file(name))
        shutil.copy(DEPLOY / "tabularaft.service", self.machine.operator_file("tabularaft.service"))

        own_lines = {"=n1@10.0.0.1": f"={self.name}", f"={EXAMPLE_ADDRESS}": f"={self.address}"}
        self.machine.operator_file("node.env").write_text(adapted((DEPLOY / "node.env").read_text(), own_lines))

        self.machine.run(Section("deployment.md", "systemd").block("install "))

    def run(self, script: str) -> str:
        return self.machine.run(self.variables + script)

    def succeeds(self, script: str) -> bool:
        return self.machine.attempt(self.variables + script).returncode == 0

    def refusal(self, script: str) -> str:
        """The output of commands that must fail."""
        done = self.machine.attempt(self.variables + script)
        require(done.returncode != 0, f"on {self.name}, this did not fail: {script}")
        return done.stdout + done.stderr

    def unit(self, name: str) -> str:
        """A property of the unit, such as `ActiveState`."""
        return self.run(f"systemctl show tabularaft --value --property {name}")

    def journal(self) -> list[str]:
        return self.machine.attempt("journalctl --unit tabularaft --output cat").stdout.splitlines()

    def last_error(self) -> str:
        """Why the latest start has failed that failed at all."""
        return next((line for line in reversed(self.journal()) if line.startswith("error: ")), "")

    def await_ready(self) -> None:
        wait_until(f"{self.name} is ready", lambda: self.succeeds("store-admin cluster status --require-ready"))

    def ids(self, table: str, read: str = "linearizable") -> set[int]:
        lines = self.run(f"store-admin dump {table} --read {read}").splitlines()
        return {json.loads(line)["id"] for line in lines}
