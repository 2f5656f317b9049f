"""The commands of "Bring your tables", as they are printed. The test fails if a command is no longer on the page."""

import re
import shlex
from pathlib import Path

from programs import REPOSITORY, Failed, require

PAGE = "docs/guide/coming-from-mnesia.md"


class Guide:
    """Only the path of the backup, the path of the script and the address of the node differ from the page."""

    def __init__(self, backup: Path, address: str) -> None:
        self._text = (REPOSITORY / PAGE).read_text()
        _, script, printed_backup, *_ = self._find(r"^(escript .*)$").split()

        self._replacements = {script: str(REPOSITORY / script), printed_backup: str(backup), "127.0.0.1:7100": address}

    def backup_recipe(self, is_elixir: bool) -> str:
        start = r"\(fn " if is_elixir else r"\(fun\("
        return self._adapted(self._find(rf"^```text\n({start}[^`]*)^```"))

    def export_command(self) -> list[str]:
        return self._command("escript ")

    def load_command(self) -> list[str]:
        return self._command("store-admin load ")

    def _command(self, start: str) -> list[str]:
        return [self._adapted(word) for word in shlex.split(self._find(rf"^({start}.*)$"))]

    def _adapted(self, text: str) -> str:
        return re.sub("|".join(map(re.escape, self._replacements)), lambda found: self._replacements[found[0]], text)

    def _find(self, pattern: str) -> str:
        found: list[str] = re.findall(pattern, self._text, re.MULTILINE)
        if not found:
            raise Failed(f"{PAGE} no longer has `{pattern}`")

        require(len(found) == 1, f"{PAGE} has `{pattern}` more than once")
        return found[0]
