"""The node into which an export is loaded, and what that node holds afterwards."""

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from field_types import FieldType, parse_type
from programs import attempt, output_of, start_server


@dataclass
class LoadedTable:
    kind: str
    copy: str
    fields: dict[str, FieldType]
    records: list[dict[str, Any]] = field(default_factory=list)


def start_node(address: str, folder: Path) -> None:
    start_server(
        ["store-admin", "node", "run", "--name", "n1@localhost", "--listen", address, "--data-dir", folder / "n1"],
        folder / "node.log",
        lambda: attempt("store-admin", "--node", address, "cluster", "status", "--require-ready").returncode == 0,
    )


def read_tables(address: str) -> dict[str, LoadedTable]:
    tables = {}

    # `splitlines` would also split at some characters within a text.
    for line in output_of("store-admin", "--node", address, "dump", "--all").strip().split("\n"):
        match json.loads(line):
            case {"table": table}:
                fields = {each["name"]: parse_type(each["type"]) for each in table.get("layout", table["shape"])["fields"]}
                tables[table["name"]] = LoadedTable(table["kind"], table["copy"], fields)
            case {"record": [name, record]}:
                tables[name].records.append(record)
    return tables
