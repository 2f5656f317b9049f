"""Moves the database of each source as the guide says, and checks what arrives. The script `run` starts this program."""

import os
import shlex
import shutil
import subprocess
import sys
import time
from pathlib import Path

from build import Build
from comparison import Comparison
from guide import Guide
from live_node import LiveTable, read_live_node
from loaded_node import read_tables, start_node
from machine import SHARED, prepare_namespaces
from programs import PATIENCE_S, Failed, attempt, require, succeed, wait_until
from rust_program import compile_program, run_program
from sources.ejabberd import Ejabberd
from sources.elixir import Elixir
from sources.rabbitmq import RabbitMq
from sources.source import Source
from terms import atom

# Each source gets a cluster of its own. The network namespace has no other listener at these ports.
SOURCES: dict[str, Source] = {"127.0.0.1:7100": Ejabberd(), "127.0.0.1:7101": RabbitMq(), "127.0.0.1:7102": Elixir()}


def is_filled(source: Source) -> bool:
    """A command may return before the server has stored its record."""
    return set(source.filled_tables) <= {table.name for table in read_live_node(source.erlang_node).tables if table.records}


def back_up(source: Source, guide: Guide) -> list[LiveTable]:
    """Returns what the backup must hold. A server also writes by itself, so a backup counts only if no table has changed."""
    deadline = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline:
        before = read_live_node(source.erlang_node)
        result = source.evaluate(guide.backup_recipe(source.is_elixir)).strip()
        after = read_live_node(source.erlang_node)

        require(result in ("ok", ":ok"), f"the guide's backup returns {result}")
        require(after.checkpoints == 0, "the guide's backup leaves its checkpoint active")
        if before == after:
            return after.tables
    raise Failed(f"the tables have not stood still during any backup in {PATIENCE_S} s")


def export_with_answers(source: Source, guide: Guide, folder: Path) -> subprocess.CompletedProcess[str]:
    """The second run gets only answers that the first run has named."""
    if source.answers:
        refusal = attempt(*guide.export_command(), folder=folder)
        (folder / "refusal.log").write_text(refusal.stderr)

        names_answers = all(answer in refusal.stderr for answer in source.answers)
        require(refusal.returncode == 1 and names_answers, f"the first export does not ask for {source.answers}:\n{refusal.stderr}")
    return succeed(*guide.export_command(), *shlex.split(" ".join(source.answers)), folder=folder)


def move(source: Source, address: str, build: Build, folder: Path) -> list[str]:
    """Returns the lines of the report."""
    backup = SHARED / f"{source.name}.bup"
    guide = Guide(backup, address)

    version = source.start(folder)
    source.fill()
    wait_until(f"each of {source.filled_tables} has records", lambda: is_filled(source))
    live = back_up(source, guide)
    source.stop()
    shutil.copy(backup, folder)

    export = export_with_answers(source, guide, folder)
    (folder / "export.log").write_text(export.stderr)
    start_node(address, folder)
    succeed(*guide.load_command(), folder=folder)

    loaded = read_tables(address)
    comparison = Comparison(missing=atom("nil" if source.is_elixir else "undefined"))
    comparison.compare(live, loaded)

    program = compile_program(build, source.name, export.stdout, folder)
    counts, found = run_program(program, address, comparison.canonical_texts)
    require(counts == {name: len(table.records) for name, table in loaded.items()}, f"the structs have read {counts}")

    warnings = sum(line.startswith("warning:") for line in export.stderr.splitlines())
    runs = "two runs" if source.answers else "one run"
    return [
        f"version {version}: {len(live)} tables, {sum(counts.values())} records; {runs} of the export, {warnings} warnings",
        f"tables with JSON or canonical text: {len(comparison.tables_with_json)}",
        f"tables with pids, ports, references or functions: {[table.name for table in live if table.has_opaque_terms()]}",
        f"Rust has found {found}",
    ]


def main(tree: Path, output: Path, messages: Path, chosen: list[str]) -> int:
    build = Build(messages)
    prepare_namespaces(tree)
    os.environ["PATH"] = f"{build.store_admin.parent}:{os.environ['PATH']}"

    for address, source in SOURCES.items():
        if chosen and source.name not in chosen:
            continue

        folder, started = output / source.name, time.monotonic()
        folder.mkdir()
        try:
            report = move(source, address, build, folder)
        except (Failed, subprocess.TimeoutExpired) as failure:
            print(f"FAILED  {source.name}: {failure}")
            return 1

        print(f"ok  {source.name}: {time.monotonic() - started:.0f} s", *report, sep="\n    ", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3]), sys.argv[4:]))
