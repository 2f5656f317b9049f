"""A gateway on paho-mqtt. See gateway.rs."""

import itertools
import os
import sys
import time

import paho.mqtt.client as mqtt
from paho.mqtt.enums import CallbackAPIVersion
from paho.mqtt.reasoncodes import ReasonCode

host, port, version, name, points = sys.argv[1:]


def say(line: str) -> None:
    """One write for each line, because two threads print."""
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def on_connect(client: mqtt.Client, _data: object, _flags: object, code: ReasonCode, _properties: object) -> None:
    if code.is_failure:
        say(f"disconnected by the CONNACK {code}")
        return
    say("connected")

    client.subscribe("orders", qos=1)
    for number in range(int(points)):
        client.publish(f"up/{name}/point/{number}", "online", qos=1, retain=True)


def on_publish(_client: mqtt.Client, _data: object, message_id: int, code: ReasonCode, _properties: object) -> None:
    if not code.is_failure:
        say(f"acknowledged {message_id}")


client = mqtt.Client(CallbackAPIVersion.VERSION2, name, protocol=mqtt.MQTTv5 if version == "5" else mqtt.MQTTv311)
client.on_connect = on_connect
client.on_publish = on_publish
client.on_disconnect = lambda _client, _data, _flags, code, _properties: say(f"disconnected with {code}")
client.on_message = lambda _client, _data, message: say(f"heard {message.payload.decode()}")

# The mosquitto of a bridge may not listen yet.
client.connect_async(host, int(port))
client.loop_start()

for reading in itertools.count(1):
    sent = client.publish(f"up/{name}/reading", reading, qos=1)
    say(f"sent {sent.mid} {reading}")
    time.sleep(0.2)
