"""Debian's RabbitMQ, filled through rabbitmqctl and rabbitmqadmin."""

import json
import sys
from pathlib import Path

from programs import attempt, output_of, start_server

# Debian's wrappers in /usr/sbin hand the arguments to a shell a second time.
SCRIPTS = Path("/usr/lib/rabbitmq/bin")


def control(*words: str) -> str:
    return output_of(SCRIPTS / "rabbitmqctl", *words)


def administration(*words: str) -> list[str]:
    # Debian's script names Debian's Python, which the machine need not have.
    return [sys.executable, "/usr/bin/rabbitmqadmin", "--host", "127.0.0.1", *words]


def declare(kind: str, **properties: object) -> None:
    words = [f"{name}={value if isinstance(value, str) else json.dumps(value)}" for name, value in properties.items()]
    output_of(*administration("--vhost", "shop", "declare", kind, *words))


class RabbitMq:
    name = "rabbitmq"
    erlang_node = "rabbit@localhost"
    is_elixir = False
    answers: tuple[str, ...] = ()
    filled_tables: tuple[str, ...] = (
        *("rabbit_vhost", "rabbit_user", "rabbit_user_permission", "rabbit_topic_permission", "rabbit_runtime_parameters"),
        *("rabbit_durable_queue", "rabbit_durable_exchange", "rabbit_durable_route", "rabbit_topic_trie_binding"),
    )

    def start(self, folder: Path) -> str:
        Path("/etc/rabbitmq/enabled_plugins").write_text("[rabbitmq_management].\n")

        server: list[str | Path] = ["runuser", "--user", "rabbitmq", SCRIPTS / "rabbitmq-server"]
        start_server(server, folder / "server.log", lambda: attempt(*administration("list", "vhosts")).returncode == 0)
        control("await_startup")
        return control("version").strip()

    def fill(self) -> None:
        _add_users_and_policies()
        _add_queues_and_exchanges()
        _add_bindings()

    def evaluate(self, recipe: str) -> str:
        return control("eval", recipe)

    def stop(self) -> None:
        control("stop")


def _add_users_and_policies() -> None:
    control("add_vhost", "shop", "--description", "Orders and invoices", "--tags", "production,eu")
    control("add_user", "ann", "password of ann")
    control("set_user_tags", "ann", "monitoring", "policymaker")
    control("set_user_limits", "ann", '{"max-connections": 10}')

    control("set_permissions", "--vhost", "shop", "guest", ".*", ".*", ".*")
    control("set_permissions", "--vhost", "shop", "ann", r"^ann\..*", ".*", "^$")
    control("set_topic_permissions", "--vhost", "shop", "ann", "events", "^order", ".*")

    control("set_policy", "--vhost", "shop", "--priority", "2", "short", "^orders$", '{"max-length": 1000, "overflow": "reject-publish"}')
    control("set_vhost_limits", "--vhost", "shop", '{"max-queues": 100}')
    control("set_global_parameter", "owner", '{"team": "Büro", "share": 0.25, "levels": [1, 2], "on_call": null}')


def _add_queues_and_exchanges() -> None:
    declare("queue", name="orders", durable=True, arguments={"x-message-ttl": 60000, "x-dead-letter-exchange": "dead"})
    declare("queue", name="invoices", durable=True, arguments={"x-queue-type": "quorum"})
    declare("queue", name="Rückfragen", durable=False)

    declare("exchange", name="events", type="topic", arguments={"alternate-exchange": "dead"})
    declare("exchange", name="documents", type="headers")
    declare("exchange", name="dead", type="fanout", durable=False)


def _add_bindings() -> None:
    declare("binding", source="events", destination="orders", routing_key="order.*.created")
    declare("binding", source="events", destination="documents", destination_type="exchange", routing_key="invoice.#")
    declare("binding", source="dead", destination="Rückfragen")

    # rust/rabbitmq.rs finds this binding, whose arguments are part of its key.
    declare("binding", source="documents", destination="invoices", arguments={"x-match": "all", "pages": 2, "rate": 0.5})
