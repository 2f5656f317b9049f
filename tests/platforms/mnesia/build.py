"""The workspace's build, as cargo's messages describe it. Cargo itself would compile all dependencies again for a new program."""

import json
from pathlib import Path

from programs import REPOSITORY, require, succeed

CRATES = ("tabularaft", "serde", "serde_json", "tokio")


class Build:
    def __init__(self, messages: Path) -> None:
        parsed = map(json.loads, messages.read_text().splitlines())
        artifacts = [message for message in parsed if message["reason"] == "compiler-artifact" and not message["profile"]["test"]]

        # A library may have been built a second time, for macros, and then with fewer features. The last entry wins below.
        artifacts.sort(key=lambda artifact: len(artifact["features"]))
        self._libraries = {each["target"]["name"]: Path(file) for each in artifacts for file in each["filenames"] if file.endswith(".rlib")}

        programs = {each["target"]["name"]: Path(each["executable"]) for each in artifacts if each["executable"]}
        require("store-admin" in programs, "the build has no store-admin")
        self.store_admin = programs["store-admin"]

    def compile(self, source: Path, program: Path) -> None:
        externs = [f"--extern={name}={self._libraries[name]}" for name in CRATES]
        dependencies = f"-Ldependency={self._libraries['tabularaft'].parent}"

        # In this folder, rustup chooses the toolchain that has built the libraries.
        succeed("rustc", "--edition=2024", "-Dwarnings", dependencies, *externs, source, "-o", program, folder=REPOSITORY)
