"""Rebuilds a term from its JSON form, by the rules of docs/reference/mnesia-export.md alone."""

import base64
import json
from typing import Any

from programs import Failed, require
from terms import OPAQUE_KINDS, Term, atom, mapping, number, sequence


class JsonForm:
    """Refuses a form that the page does not give to the term, because a program could not write such a key."""

    def __init__(self, missing: Term) -> None:
        self.missing = missing

    def term(self, value: Any) -> Term:
        if value is None:
            return self.missing
        if isinstance(value, bool):
            return atom(json.dumps(value))
        if isinstance(value, int | float):
            require(isinstance(value, float) or _fits_64_bits(value), f"{value} needs the form $integer")
            return number(value)
        if isinstance(value, str):
            return Term("binary", value.encode())
        if isinstance(value, list):
            term = sequence("list", map(self.term, value))
            require(not term.text(), f"{value} needs the form $chars")
            return term

        if not any(name.startswith("$") for name in value):
            return mapping((atom(name), self.term(member)) for name, member in value.items())
        require(len(value) == 1, f"{value} has further members beside its tag")
        return self._tagged(*next(iter(value.items())))

    def term_of_text(self, text: str) -> Term:
        """`rust/main.rs` checks that serde_json writes exactly this text."""
        try:
            return self.term(json.loads(text))
        except json.JSONDecodeError:
            raise Failed(f"{text!r} is neither the text of a term of the live node, nor JSON") from None

    def _tagged(self, tag: str, content: Any) -> Term:
        match tag:
            case "$integer" if not _fits_64_bits(int(content)):
                return number(int(content))
            case "$atom" if atom(content) not in (self.missing, atom("true"), atom("false")):
                return atom(content)
            case "$bytes" if (binary := Term("binary", base64.b64decode(content))).text() is None:
                return binary
            case "$chars" if content and content.isascii():
                return sequence("list", (number(ord(character)) for character in content))
            case "$tuple" | "$improper":
                return sequence(tag[1:], map(self.term, content))
            case "$map" if content:
                return mapping((Term("binary", name.encode()), self.term(member)) for name, member in content.items())
            case "$pairs" if content:
                return mapping(map(self.term, pair) for pair in content)
            case _ if tag[1:] in OPAQUE_KINDS:
                return Term(tag[1:], base64.b64decode(content))
        raise Failed(f"the reference gives no term the form {json.dumps({tag: content})}")


def _fits_64_bits(value: int) -> bool:
    return -(2**63) <= value < 2**64
