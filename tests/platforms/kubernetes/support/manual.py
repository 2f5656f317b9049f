"""Takes commands from the manual, so that a scenario runs what a reader would type."""

import re
import textwrap

from .checks import require
from .shell import folder, sh

DEPLOYMENT = "docs/guide/deployment.md"
RECOVERY = "docs/reference/kubernetes-recovery.md"
SCALING_SERVICES = "docs/guide/scaling-services.md"


def blocks(page: str, heading: str) -> list[list[str]]:
    """The blocks of a section whose commands begin with `$ `, each as a list of its commands."""
    text = (folder("REPOSITORY") / page).read_text()
    section = re.search(rf"^#+ {re.escape(heading)}\n(.*?)(?=^#+ |\Z)", text, re.MULTILINE | re.DOTALL)
    require(section, f"{page} has no section {heading!r}")
    assert section

    fenced = re.findall(r"^ *```text\n(.*?)^ *```$", section[1], re.MULTILINE | re.DOTALL)
    commands = [re.findall(r"^\$ ((?:.*\\\n)*.*)", textwrap.dedent(block), re.MULTILINE) for block in fenced]
    return [block for block in commands if block]


def follow(block: list[str], placeholders: dict[str, str] | None = None) -> str:
    """Runs the commands of a block, and returns the output of the last command."""
    output = ""
    for command in block:
        for placeholder, value in (placeholders or {}).items():
            command = command.replace(placeholder, value)
        output = sh(command)
    return output


def follow_section(page: str, heading: str) -> str:
    """Runs the only block of a section."""
    [block] = blocks(page, heading)
    return follow(block)
