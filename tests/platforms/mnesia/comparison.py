"""Compares each value of each loaded table with the live node."""

import re
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass

from field_types import FieldType
from json_form import JsonForm
from live_node import LiveTable
from loaded_node import LoadedTable
from programs import Failed, require
from terms import Term
from typed_form import TEXT, TypedForm

KINDS = {"set": "set", "ordered_set": "ordered-set", "bag": "bag"}
COPY_MODES = {"ram_copies": "ram", "disc_copies": "disc", "disc_only_copies": "disc-only"}


@dataclass
class Column:
    """One field's values, in a form that both sides share. Each side has its own order of the records."""

    live: list[Hashable]
    loaded: list[Hashable]


class Comparison:
    def __init__(self, missing: Term) -> None:
        self._json_form = JsonForm(missing)
        self._typed_form = TypedForm(self._json_form)

        self.tables_with_json: set[str] = set()
        self.canonical_texts: list[str] = []

    def compare(self, live: list[LiveTable], loaded: dict[str, LoadedTable]) -> None:
        by_name = {_allowed_name(table.name, ".-"): table for table in live}
        require(by_name.keys() == loaded.keys(), f"only one side has the tables {by_name.keys() ^ loaded.keys()}")

        for name, table in by_name.items():
            try:
                self._compare_table(table, loaded[name])
            except Failed as failure:
                raise Failed(f"table {name}: {failure}") from None

    def _compare_table(self, live: LiveTable, loaded: LoadedTable) -> None:
        require(KINDS[live.kind] == loaded.kind, f"a {live.kind} has become a {loaded.kind}")
        require(COPY_MODES[live.storage] == loaded.copy, f"{live.storage} has become {loaded.copy}")
        require(len(live.records) == len(loaded.records), f"{len(live.records)} records have become {len(loaded.records)}")
        if not live.records:
            return

        columns = {}
        for position, attribute in enumerate(live.attributes):
            for name, terms in _split(_allowed_name(attribute, ""), [record[position] for record in live.records], loaded):
                columns[name] = self._column(live.name, name, terms, loaded)
                _require_equal(f"the field {name}", columns[name].live, columns[name].loaded)
        require(list(columns) == list(loaded.fields), f"the fields {list(columns)} have become {list(loaded.fields)}")

        # Equal columns could still have their values in the wrong records.
        live_records = zip(*(column.live for column in columns.values()), strict=True)
        loaded_records = zip(*(column.loaded for column in columns.values()), strict=True)
        _require_equal("a record", list(live_records), list(loaded_records))

    def _column(self, table: str, name: str, terms: list[Term], loaded: LoadedTable) -> Column:
        kind, values = loaded.fields[name], [record[name] for record in loaded.records]

        if self._is_canonical_text(kind, terms):
            self.tables_with_json.add(table)
            self.canonical_texts += [value for value in values if value is not None]
            return Column(list(terms), [self._json_form.term_of_text(value or "null") for value in values])

        if kind.name == "json":
            self.tables_with_json.add(table)
        if kind in (TEXT, FieldType("?", (TEXT,))):
            kinds = {term.kind for term in terms if term != self._json_form.missing}
            require(len(kinds) <= 1, f"the field {name} has merged {kinds} into text")
        typed = self._typed_form
        return Column([typed.of_term(term, kind) for term in terms], [typed.of_value(value, kind) for value in values])

    def _is_canonical_text(self, kind: FieldType, terms: list[Term]) -> bool:
        """A `string` has plain text if all terms are text. The sources have no key that mixes only kinds of text."""
        return kind in (TEXT, FieldType("?", (TEXT,))) and any(term.text() is None for term in terms)


def _split(name: str, terms: list[Term], loaded: LoadedTable) -> Iterator[tuple[str, list[Term]]]:
    """The fields of an attribute, with their terms. A tuple `place` may have become `place_1` and `place_2`."""
    if name in loaded.fields:
        yield name, terms
        return

    sizes = {len(term.items) if term.kind == "tuple" else 0 for term in terms}
    require(len(sizes) == 1 and 0 not in sizes, f"the field {name} is missing")
    for position in range(sizes.pop()):
        yield from _split(f"{name}_{position + 1}", [term.items[position] for term in terms], loaded)


def _allowed_name(name: str, punctuation: str) -> str:
    return re.sub(f"[^A-Za-z0-9_{punctuation}]", "_", name)


def _require_equal(what: str, live: Sequence[Hashable], loaded: Sequence[Hashable]) -> None:
    lost, invented = Counter(live) - Counter(loaded), Counter(loaded) - Counter(live)
    require(not lost and not invented, f"{what} differs\n  only in Mnesia: {list(lost)[:3]}\n  only loaded:    {list(invented)[:3]}")
