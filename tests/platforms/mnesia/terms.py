"""Erlang's terms as Python values. Two values are equal only if the terms are exactly equal, so 1 differs from 1.0."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

# These terms have no readable form. Their content is the result of `term_to_binary`.
OPAQUE_KINDS = ("pid", "port", "reference", "function")


@dataclass(frozen=True)
class Term:
    kind: str
    # The name of an atom, the digits of a number, or the bytes of a binary or an opaque term.
    content: bytes = b""
    # The elements of a tuple or a list, with the tail of an improper list; or a map's pairs, in a fixed order.
    items: tuple["Term", ...] = ()

    def __repr__(self) -> str:
        return f"{self.kind}({self.content!r})" if self.content else f"{self.kind}{list(self.items)}"

    def with_all_parts(self) -> Iterator["Term"]:
        yield self
        for item in self.items:
            yield from item.with_all_parts()

    def text(self) -> str | None:
        """The text of an atom, of a binary in UTF-8, or of a list of plain ASCII. The sources' other lists are numbers."""
        if self.kind in ("atom", "binary"):
            try:
                return self.content.decode()
            except UnicodeDecodeError:
                return None

        if self.kind == "list" and all(item.kind == "integer" for item in self.items):
            codes = [int(item.content) for item in self.items]
            return bytes(codes).decode() if not codes or _is_plain_ascii(codes) else None
        return None


def atom(name: str) -> Term:
    return Term("atom", name.encode())


def number(value: float) -> Term:
    return Term("float" if isinstance(value, float) else "integer", repr(value).encode())


def sequence(kind: str, items: Iterable[Term]) -> Term:
    return Term(kind, items=tuple(items))


def mapping(pairs: Iterable[Iterable[Term]]) -> Term:
    return sequence("map", sorted((sequence("tuple", pair) for pair in pairs), key=repr))


def _is_plain_ascii(codes: list[int]) -> bool:
    characters = [code for code in codes if code not in (9, 10, 13)]
    return bool(characters) and all(32 <= code <= 126 for code in characters)
