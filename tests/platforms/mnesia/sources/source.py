"""What the test needs from a program that uses Mnesia."""

from pathlib import Path
from typing import Protocol


class Source(Protocol):
    name: str
    erlang_node: str
    is_elixir: bool
    # The options that answer the refusals of the guide's export, if it has any.
    answers: tuple[str, ...]
    # The test would prove little if one of these tables were empty.
    filled_tables: tuple[str, ...]

    def start(self, folder: Path) -> str:
        """Returns the program's version, once the program answers. `folder` takes the logs."""

    def fill(self) -> None: ...

    def evaluate(self, recipe: str) -> str:
        """Runs the code in the live node, in the way that the guide names. Returns the printed result."""

    def stop(self) -> None: ...
