"""A release of the small application in `shop/`, built with Debian's Elixir."""

import os
import shutil
from pathlib import Path

from machine import COOKIE, SHARED
from programs import HERE, attempt, output_of, start_server

PROJECT = SHARED / "shop"
SCRIPT = PROJECT / "_build/prod/rel/shop/bin/shop"


class Elixir:
    name = "elixir"
    erlang_node = "shop@localhost"
    is_elixir = True
    answers: tuple[str, ...] = ("--as-list all",)
    filled_tables: tuple[str, ...] = tuple(
        f"Elixir.Shop.{name}" for name in ("Customer", "Order", "Step", "Price", "Session", "Stock", "Setting", "Job")
    )

    def start(self, folder: Path) -> str:
        shutil.copytree(HERE / "sources/shop", PROJECT)
        os.environ.update(MIX_ENV="prod", RELEASE_COOKIE=COOKIE, SHOP_DATA=str(PROJECT / "data"))
        output_of("mix", "do", "compile", "--warnings-as-errors,", "release", folder=PROJECT)

        is_started = ":ok = Application.ensure_started(:shop)"
        start_server([SCRIPT, "start"], folder / "server.log", lambda: attempt(SCRIPT, "rpc", is_started).returncode == 0)
        return self.evaluate("System.version()").strip('"\n')

    def fill(self) -> None:
        output_of(SCRIPT, "rpc", "Shop.create_tables(); Shop.Samples.write()")

    def evaluate(self, recipe: str) -> str:
        return output_of(SCRIPT, "rpc", f"IO.inspect({recipe})")

    def stop(self) -> None:
        output_of(SCRIPT, "stop")
