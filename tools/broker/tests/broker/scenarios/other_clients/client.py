"""A publisher or subscriber on paho-mqtt. See mod.rs."""

import argparse
from urllib.parse import urlparse

import paho.mqtt.client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

parser = argparse.ArgumentParser()
for name in ["-L", "-V", "-q", "-m", "-i", "--cafile", "--will-topic", "--will-payload"]:
    parser.add_argument(name)
for name in ["-r", "-c"]:
    parser.add_argument(name, action="store_true")
options = parser.parse_args()
url = urlparse(options.L)
topic, qos, is_v5 = url.path[1:], int(options.q), options.V == "5"

client = mqtt.Client(
    mqtt.CallbackAPIVersion.VERSION2,
    client_id=options.i,
    clean_session=None if is_v5 else not options.c,
    protocol=mqtt.MQTTv5 if is_v5 else mqtt.MQTTv311,
    transport="websockets" if url.scheme.startswith("ws") else "tcp",
    reconnect_on_failure=False,
)
if options.cafile:
    client.tls_set(options.cafile)
if options.will_topic:
    client.will_set(options.will_topic, options.will_payload)
if options.m:
    client.on_connect = lambda *_: client.publish(topic, options.m, qos, options.r)
    client.on_publish = lambda *_: client.disconnect()
else:
    client.on_connect = lambda *_: client.subscribe(topic, qos)
    client.on_message = lambda _, __, got: print(got.qos, int(got.retain), got.payload.decode(), flush=True)

if is_v5 and options.c:
    properties = Properties(PacketTypes.CONNECT)
    properties.SessionExpiryInterval = 3600
    client.connect(url.hostname, url.port, clean_start=False, properties=properties)
else:
    client.connect(url.hostname, url.port)
client.loop_forever()
