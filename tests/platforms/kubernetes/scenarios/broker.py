"""The brokers of kubernetes-broker.yaml."""

from contextlib import ExitStack

from support import manual, members, mqtt, namespace
from support.checks import eventually, require
from support.pods import await_rollout
from support.shell import sh

WORKLOADS = ["statefulset/broker", "deployment/broker-disposable"]


def rollout_with_durable_subscribers() -> None:
    """Voters and disposable brokers restart at the same time, so each client has to move."""
    address = _deploy()
    subscribers = [mqtt.Device(f"subscriber-{number}") for number in range(4)]
    publishers = [mqtt.Device(f"publisher-{number}") for number in range(2)]
    devices = subscribers + publishers

    with ExitStack() as connections:
        for device in devices:
            connections.enter_context(device.connected(address))
        eventually(lambda: require(all(it.connections for it in devices), "a client cannot connect"))
        for subscriber in subscribers:
            subscriber.subscribe()

        with ExitStack() as traffic:
            for publisher in publishers:
                traffic.enter_context(publisher.publishing())
            sh(f"kubectl rollout restart {' '.join(WORKLOADS)}")
            for workload in WORKLOADS:
                await_rollout(workload)
            members.await_health("broker-0", voters=3)

        eventually(lambda: require(not any(it.unacknowledged() for it in publishers), "a message gets no PUBACK"))
        acknowledged = {text for publisher in publishers for text in publisher.acknowledged()}
        eventually(lambda: _require_delivery(acknowledged, subscribers))

    print(f"{len(subscribers)} subscribers got all {len(acknowledged)} acknowledged messages")
    print(f"connections of each client: {[device.connections for device in devices]}")
    require(acknowledged, "no message was published")
    require(all(device.connections > 1 for device in devices), "a client has kept its connection through the rollout")


def _deploy() -> str:
    """Returns the address for clients."""
    namespace.create_secrets("broker")
    manual.follow_section(manual.SCALING_SERVICES, "MQTT brokers")
    members.await_health("broker-0", voters=3)

    sh(f"kubectl exec --stdin broker-0 -- broker ctl users add {mqtt.USER}", stdin=f"{mqtt.PASSWORD}\n")
    return namespace.service_address("broker")


def _require_delivery(acknowledged: set[str], subscribers: list[mqtt.Device]) -> None:
    for subscriber in subscribers:
        lost = sorted(acknowledged - subscriber.received)
        require(not lost, f"{subscriber.name} lacks {len(lost)} acknowledged messages: {lost[:10]}")
