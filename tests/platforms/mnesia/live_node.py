"""What a running Mnesia node holds, as `live-dump.escript` reports it."""

import json
import struct
from dataclasses import dataclass
from typing import Any

from programs import HERE, output_of
from terms import OPAQUE_KINDS, Term, mapping, number, sequence


@dataclass
class LiveTable:
    name: str
    kind: str
    storage: str
    attributes: list[str]
    # The values of each record, without the record's name.
    records: list[tuple[Term, ...]]

    def has_opaque_terms(self) -> bool:
        return any(part.kind in OPAQUE_KINDS for record in self.records for term in record for part in term.with_all_parts())


@dataclass
class LiveNode:
    checkpoints: int
    tables: list[LiveTable]


def read_live_node(erlang_node: str) -> LiveNode:
    checkpoints, tables = json.loads(output_of("escript", HERE / "live-dump.escript", erlang_node))
    return LiveNode(checkpoints, [_table(_term(table)) for table in tables])


def _table(description: Term) -> LiveTable:
    name, kind, storage, attributes, records = description.items
    return LiveTable(
        name.content.decode(),
        kind.content.decode(),
        storage.content.decode(),
        [attribute.content.decode() for attribute in attributes.items],
        [record.items[1:] for record in records.items],
    )


def _term(tagged: Any) -> Term:
    kind, content = tagged
    if kind == "float":
        return number(struct.unpack(">d", bytes.fromhex(content))[0])
    if kind == "map":
        return mapping(_term(pair).items for pair in content)
    if isinstance(content, list):
        return sequence(kind, map(_term, content))
    return Term(kind, bytes.fromhex(content))
