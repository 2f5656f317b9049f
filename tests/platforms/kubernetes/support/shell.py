"""Runs commands as an operator does, in the current folder."""

import os
import signal
import subprocess
from pathlib import Path

from .checks import Failure, require

COMMAND_TIMEOUT_S = 300


def folder(variable: str) -> Path:
    """A folder that the script `run` names: WORK, REPOSITORY or DEPLOY_UNDER_TEST."""
    return Path(os.environ[variable])


def sh(line: str, stdin: str = "") -> str:
    """Returns the output of a command line that must succeed."""
    pipe = subprocess.PIPE
    words = ["bash", "-o", "pipefail", "-c", line]
    with subprocess.Popen(words, stdin=pipe, stdout=pipe, stderr=pipe, text=True, process_group=0) as command:
        try:
            output, errors = command.communicate(stdin, timeout=COMMAND_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            os.killpg(command.pid, signal.SIGKILL)
            raise Failure(f"`{line}` has not ended after {COMMAND_TIMEOUT_S} s") from None

    require(command.returncode == 0, f"`{line}` ended with {command.returncode}:\n{output}{errors}")
    return output.strip()
