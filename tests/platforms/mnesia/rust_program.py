"""Builds and runs the program of `rust/` with the structs that the export has printed."""

import json
import re
import shutil
from pathlib import Path

from build import Build
from programs import HERE, output_of


def compile_program(build: Build, source: str, structs: str, folder: Path) -> Path:
    shutil.copy(HERE / "rust/main.rs", folder)
    shutil.copy(HERE / f"rust/{source}.rs", folder / "lookup.rs")
    (folder / "structs.rs").write_text(structs)

    counts = [f"count::<{name}>(&client).await?," for name in re.findall(r"^struct (\w+)", structs, re.MULTILINE)]
    (folder / "counts.rs").write_text("\n".join(["[", *counts, "]"]))

    build.compile(folder / "main.rs", folder / "program")
    return folder / "program"


def run_program(program: Path, address: str, canonical_texts: list[str]) -> tuple[dict[str, int], str]:
    """Returns how many records each struct has read, and what the lookup has found."""
    texts = program.with_name("canonical-texts.json")
    texts.write_text(json.dumps(canonical_texts))

    report = json.loads(output_of(program, address, texts))
    return dict(report["counts"]), report["found"]
