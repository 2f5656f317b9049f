"""Makes the namespaces look like a machine on which the packages are installed. Nothing here is visible outside."""

import os
import shutil
import socket
from pathlib import Path

from programs import require, succeed

# All users of the namespaces can write here.
SHARED = Path("/run/shared")
# All Erlang nodes of the namespaces have this cookie.
COOKIE = "mnesia-tests"


def prepare_namespaces(tree: Path) -> None:
    require(os.getpid() == 1, "this program mounts over /usr and /etc, so only the script `run` may start it")
    socket.sethostname("localhost")
    succeed("ip", "link", "set", "lo", "up")

    for folder in ("/run", "/var/lib", "/var/log"):
        succeed("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
    succeed("mount", "-t", "overlay", "-o", f"lowerdir={tree}/usr:/usr", "overlay", "/usr")
    _give_own_etc()

    SHARED.mkdir()
    SHARED.chmod(0o1777)
    for user in ("ejabberd", "rabbitmq"):
        _add_user(user)

    # Erlang reads its cookie from HOME, and rustup finds its toolchains there.
    os.environ.setdefault("RUSTUP_HOME", str(Path.home() / ".rustup"))
    os.environ.update(HOME=str(_create_home("root")), LC_ALL="C.UTF-8")
    # Idle schedulers would otherwise spin, and take the cores from the other programs.
    os.environ["ERL_FLAGS"] = "+sbwt none +sbwtdcpu none +sbwtdio none"


def _give_own_etc() -> None:
    copy = Path("/run/etc")
    succeed("cp", "--archive", "/etc", copy)
    succeed("mount", "--bind", copy, "/etc")

    for server in ("ejabberd", "rabbitmq"):
        shutil.rmtree(f"/etc/{server}", ignore_errors=True)
        Path("/etc", server).mkdir()


def _add_user(user: str) -> None:
    home, logs = _create_home(user), Path("/var/log", user)
    logs.mkdir()

    if f"\n{user}:" not in Path("/etc/passwd").read_text():
        succeed("useradd", "--system", "--user-group", "--home-dir", home, user)
    succeed("chown", "--recursive", f"{user}:", home, logs)


def _create_home(user: str) -> Path:
    home = Path("/var/lib", user)
    home.mkdir()

    cookie = home / ".erlang.cookie"
    cookie.write_text(COOKIE)
    cookie.chmod(0o400)
    return home
