"""Runs other programs, and fails with a reason, at once or after a deadline."""

import shlex
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

HERE = Path(__file__).resolve().parent
REPOSITORY = HERE.parents[2]
PATIENCE_S = 300

Word = str | Path


class Failed(Exception):
    """The product or the manual has not kept a promise."""


def require(holds: bool, otherwise: str) -> None:
    if not holds:
        raise Failed(otherwise)


def wait_until(what: str, holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        require(time.monotonic() < deadline, f"waited {PATIENCE_S} s in vain until {what}")
        time.sleep(0.3)


def attempt(*command: Word, folder: Path | None = None) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", timeout=PATIENCE_S, check=False
    )


def succeed(*command: Word, folder: Path | None = None) -> subprocess.CompletedProcess[str]:
    done = attempt(*command, folder=folder)
    require(done.returncode == 0, f"{shlex.join(map(str, command))} exits with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done


def output_of(*command: Word, folder: Path | None = None) -> str:
    return succeed(*command, folder=folder).stdout


def start_server(command: list[Word], log: Path, answers: Callable[[], bool]) -> None:
    """The server ends with the pid namespace, if nothing stops the server earlier."""
    with log.open("w") as file:
        server = subprocess.Popen(command, cwd="/", stdin=subprocess.DEVNULL, stdout=file, stderr=file)

    def is_ready() -> bool:
        require(server.poll() is None, f"{command[0]} has ended:\n{log.read_text()}")
        return answers()

    wait_until(f"{command[0]} answers", is_ready)
