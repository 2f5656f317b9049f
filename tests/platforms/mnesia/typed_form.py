"""Brings a live term and a loaded value to one form, by "How terms arrive" in docs/reference/mnesia-export.md.

A `string` does not say whether its terms were atoms, binaries or lists. Any other difference between the term and the
value makes the two forms differ.
"""

import base64
from collections.abc import Hashable
from typing import Any

from field_types import FieldType
from json_form import JsonForm
from programs import Failed
from terms import Term, atom

INTEGERS = ("i64", "u64", "i128", "u128")
# The keys of a map that names only the type of its values.
TEXT = FieldType("string")


class TypedForm:
    def __init__(self, json_form: JsonForm) -> None:
        self._json_form = json_form

    def of_term(self, term: Term, kind: FieldType) -> Hashable:
        match kind.name, term.kind:
            case "json", _:
                return term
            case "?", _:
                return None if term == self._json_form.missing else self.of_term(term, kind.arguments[0])
            case "bool", "atom" if term in (atom("true"), atom("false")):
                return term == atom("true")
            case name, "integer" if name in INTEGERS:
                return int(term.content)
            case "f64", "float":
                return float(term.content).hex()
            case "string", _ if term.text() is not None and term not in (atom("true"), atom("false")):
                return term.text()
            case "bytes", "binary":
                return term.content
            case "bytes", _:
                raise Failed(f"{term} is no binary, but has arrived as opaque bytes")
            case "list", "list":
                return tuple(self.of_term(item, kind.arguments[0]) for item in term.items)
            case "tuple", "tuple" if len(term.items) == len(kind.arguments):
                return tuple(map(self.of_term, term.items, kind.arguments))
            case "map", "map":
                pair = FieldType("tuple", (TEXT, *kind.arguments)[-2:])
                return tuple(sorted((self.of_term(item, pair) for item in term.items), key=repr))
        raise Failed(f"{term} does not fit the type {kind.name}")

    def of_value(self, value: Any, kind: FieldType) -> Hashable:
        match kind.name:
            case "json":
                return self._json_form.term(value)
            case "?":
                return None if value is None else self.of_value(value, kind.arguments[0])
            case "bool":
                return bool(value)
            case name if name in INTEGERS:
                return int(value)
            case "f64":
                return float(value).hex()
            case "string":
                return str(value)
            case "bytes":
                return base64.b64decode(value)
            case "list":
                return tuple(self.of_value(item, kind.arguments[0]) for item in value)
            case "tuple":
                return tuple(map(self.of_value, value, kind.arguments))
            case "map":
                pair = FieldType("tuple", (TEXT, *kind.arguments)[-2:])
                return tuple(sorted((self.of_value(item, pair) for item in value.items()), key=repr))
        raise Failed(f"the reference gives no field the type {kind.name}")
