"""MQTT clients on paho-mqtt, which reconnect by themselves. They have durable sessions, and use QoS 1."""

import ssl
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

from paho.mqtt.client import Client, MQTTMessage
from paho.mqtt.enums import CallbackAPIVersion

from .background import repeating
from .checks import PATIENCE_S, require

USER = "device"
PASSWORD = "a password for the test"
TOPIC = "readings"
PAUSE_S = 0.05


class Device:
    """One client id, with what it has seen."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.connections = 0
        self.received: set[str] = set()
        self._acknowledged_ids: set[int] = set()
        self._published: dict[int, str] = {}

        # The clients connect to an IP address, which the certificate does not name.
        tls = ssl.create_default_context(cafile="tls.crt")
        tls.check_hostname = False
        self._client = Client(CallbackAPIVersion.VERSION2, client_id=name, clean_session=False)
        self._client.tls_set_context(tls)
        self._client.username_pw_set(USER, PASSWORD)
        self._client.reconnect_delay_set(min_delay=1, max_delay=1)
        self._client.on_connect = self._count_connection
        self._client.on_message = self._receive
        self._client.on_publish = lambda _client, _data, packet_id, *_: self._acknowledged_ids.add(packet_id)

    @contextmanager
    def connected(self, address: str) -> Iterator[None]:
        self._client.connect_async(address, 8883, keepalive=10)
        self._client.loop_start()
        try:
            yield
        finally:
            self._client.disconnect()
            self._client.loop_stop()

    def subscribe(self) -> None:
        """Subscribes only once, so a session that the brokers lose gets no more messages."""
        is_granted = threading.Event()
        self._client.on_subscribe = lambda *_: is_granted.set()
        self._client.subscribe(TOPIC, qos=1)
        require(is_granted.wait(PATIENCE_S), f"{self.name} gets no SUBACK")

    def publishing(self) -> AbstractContextManager[None]:
        def publish() -> None:
            text = f"{self.name} {len(self._published)}"
            self._published[self._client.publish(TOPIC, text, qos=1).mid] = text

        return repeating(publish, PAUSE_S)

    def acknowledged(self) -> set[str]:
        return {text for packet_id, text in self._published.copy().items() if packet_id in self._acknowledged_ids}

    def unacknowledged(self) -> int:
        return len(self._published) - len(self.acknowledged())

    def _count_connection(self, client: Client, *_: object) -> None:
        self.connections += client.is_connected()

    def _receive(self, _client: Client, _data: object, message: MQTTMessage) -> None:
        self.received.add(message.payload.decode())
