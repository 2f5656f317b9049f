"""The commands of the manual, as they are printed. A test fails if its command is no longer on the page."""

import re
from pathlib import Path

from waiting import Failed, require

REPOSITORY = Path(__file__).resolve().parents[3]


class Section:
    """The text of a page of the guide, from a heading to the next heading."""

    def __init__(self, page: str, heading: str) -> None:
        self.name = f"{page}, {heading!r}"
        text = (REPOSITORY / "docs/guide" / page).read_text()
        found = re.search(rf"^#+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", text, re.MULTILINE | re.DOTALL)
        if found is None:
            raise Failed(f"{self.name} does not exist")
        self.text = found[1]

    def block(self, start: str) -> str:
        """The first code block that begins with these words."""
        return self._first(re.findall(r"^```\w+\n(.*?)^```", self.text, re.MULTILINE | re.DOTALL), start)

    def command(self, start: str) -> str:
        """The first command that begins with these words, in a sentence or on a line of a code block."""
        return self._first(re.findall(r"(?:^|`)(store-admin [^`\n]*)", self.text, re.MULTILINE), start)

    def _first(self, candidates: list[str], start: str) -> str:
        matching = [text for text in candidates if text.startswith(start)]
        require(bool(matching), f"{self.name} no longer prints `{start}`")
        return matching[0]


def adapted(text: str, replacements: dict[str, str]) -> str:
    """Puts the test's values in place of the example's values, all at once."""
    for example in replacements:
        require(example in text, f"`{text}` no longer has `{example}`")
    return re.sub("|".join(map(re.escape, replacements)), lambda found: replacements[found[0]], text)
