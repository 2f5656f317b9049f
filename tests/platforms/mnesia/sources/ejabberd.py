"""Debian's ejabberd, filled through ejabberdctl."""

import os
import pty
import re
import select
import shutil
import subprocess
from pathlib import Path

from programs import HERE, PATIENCE_S, attempt, output_of, require, start_server

HOST = "localhost"
ROOMS = "conference.localhost"
FULL_NAMES = {"ann": "Ann Müller", "bo": "Bo Groß", "chen": "陈伟"}


def control(*words: str) -> str:
    return output_of("ejabberdctl", *words)


class Ejabberd:
    name = "ejabberd"
    erlang_node = "ejabberd@localhost"
    is_elixir = False
    answers: tuple[str, ...] = ("--replicate-local-content", "--as-list all")
    filled_tables: tuple[str, ...] = (
        *("passwd", "roster", "vcard", "vcard_search", "last_activity", "private_storage", "privacy", "offline_msg"),
        *("archive_msg", "muc_room", "muc_online_room", "sr_group", "sr_user", "pubsub_node", "pubsub_item"),
    )

    def start(self, folder: Path) -> str:
        shutil.copy(HERE / "sources/ejabberd.yml", "/etc/ejabberd")
        Path("/etc/ejabberd/inetrc").touch()

        start_server(["ejabberdctl", "foreground"], folder / "server.log", lambda: attempt("ejabberdctl", "status").returncode == 0)
        return control("status").split("\n")[1].split()[1]

    def fill(self) -> None:
        _add_users()
        _add_contacts()
        _add_rooms()
        _send_messages()

    def evaluate(self, recipe: str) -> str:
        """Types the recipe into the node's shell, which needs a terminal."""
        keyboard, terminal = pty.openpty()
        variables = os.environ | {"EJABBERD_BYPASS_WARNINGS": "true", "TERM": "xterm"}
        subprocess.Popen(["ejabberdctl", "debug"], stdin=terminal, stdout=terminal, stderr=terminal, env=variables)
        os.close(terminal)

        try:
            _read_until(keyboard, r"\(ejabberd@localhost\)1> ")
            os.write(keyboard, recipe.encode())
            screen = _read_until(keyboard, r"\(ejabberd@localhost\)2> ")
        finally:
            os.close(keyboard)
        return screen.splitlines()[-2]

    def stop(self) -> None:
        control("stop")


def _read_until(keyboard: int, prompt: str) -> str:
    screen = ""
    while not re.search(prompt, screen):
        require(bool(select.select([keyboard], [], [], PATIENCE_S)[0]), f"the shell of ejabberd shows no prompt:\n{screen}")
        screen += os.read(keyboard, 4096).decode(errors="replace")
    return screen


def _add_users() -> None:
    for user, full_name in FULL_NAMES.items():
        control("register", user, HOST, f"password of {user}")
        control("set_vcard", user, HOST, "FN", full_name)

    control("set_vcard2", "ann", HOST, "ADR", "LOCALITY", "Zürich")
    control("set_last", "bo", HOST, "1767225600", 'Away: "lunch"')
    control("private_set", "ann", HOST, "<notes xmlns='urn:example:notes'><note colour='red'>tea</note></notes>")

    items = "<item type='jid' value='chen@localhost' action='deny' order='1'><message/></item><item action='allow' order='2'/>"
    control("privacy_set", "bo", HOST, f"<query xmlns='jabber:iq:privacy'><list name='quiet'>{items}</list></query>")


def _add_contacts() -> None:
    control("add_rosteritem", "ann", HOST, "bo", HOST, "Bo", "Friends", "both")
    control("add_rosteritem", "bo", HOST, "ann", HOST, "Änni", "Büro", "both")
    control("add_rosteritem", "chen", HOST, "ann", HOST, "", "", "to")

    control("srg_create", "staff", HOST, "Staff", "All who work here", "staff")
    control("srg_user_add", "ann", HOST, "staff", HOST)
    control("srg_user_add", "chen", HOST, "staff", HOST)


def _add_rooms() -> None:
    rooms = {"lobby": {"title": "Café", "max_users": "50", "allow_subscription": "true"}, "board": {"members_only": "true"}}
    for room, options in rooms.items():
        control("create_room", room, ROOMS, HOST)
        for option, value in {"persistent": "true", **options}.items():
            control("change_room_option", room, ROOMS, option, value)

    control("set_room_affiliation", "board", ROOMS, "ann@localhost", "owner")
    control("subscribe_room", "bo@localhost", "Bo", f"lobby@{ROOMS}", "urn:xmpp:mucsub:nodes:messages")


def _send_messages() -> None:
    def ask_pubsub(request: str) -> None:
        stanza = f"<iq type='set' id='1'><pubsub xmlns='http://jabber.org/protocol/pubsub'>{request}</pubsub></iq>"
        control("send_stanza", "ann@localhost/desk", "pubsub.localhost", stanza)

    ask_pubsub("<create node='news'/>")
    ask_pubsub("<publish node='news'><item id='first'><entry xmlns='urn:example:news'>Tea &amp; cake</entry></item></publish>")

    # Nobody is online, so each message waits in the bag `offline_msg`.
    for body in ("Grüezi 👋", "Two\nlines"):
        control("send_message", "chat", "ann@localhost", "bo@localhost", "", body)
    control("send_message", "normal", "bo@localhost", "chen@localhost", "Plan", "At 12?")
