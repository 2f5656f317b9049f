"""The types that `store-admin dump --all` names, such as `list<tuple<string,i64?>>`."""

import re
from dataclasses import dataclass


@dataclass(frozen=True)
class FieldType:
    # An optional type has the name "?" and one argument.
    name: str
    arguments: tuple["FieldType", ...] = ()


def parse_type(text: str) -> FieldType:
    return _take_type(re.findall(r"\w+|\S", text))


def _take_type(tokens: list[str]) -> FieldType:
    name, arguments = tokens.pop(0), []
    if tokens[:1] == ["<"]:
        while tokens.pop(0) != ">":
            arguments.append(_take_type(tokens))

    parsed = FieldType(name, tuple(arguments))
    if tokens[:1] == ["?"]:
        tokens.pop(0)
        return FieldType("?", (parsed,))
    return parsed
