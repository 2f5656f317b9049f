//! The clients' sockets. Each packet that the oracle needs enters the history here.

use std::collections::BTreeMap;
use std::task::{Context, Poll, Waker};

use bytes::BytesMut;
use rumqttc::v5::mqttbytes::v5::{
    Connect, ConnectProperties, ConnectReturnCode, Disconnect, DisconnectReasonCode, LastWill, Packet,
    PubAck, PubAckReason, PubRec, PubRecReason, Publish, PublishProperties,
};
use rumqttc::v5::mqttbytes::{Error, QoS};
use tabularaft_testing::sim::network::{Host, SimNetwork};
use tabularaft_testing::sim::random::Random;

use crate::brokers::mqtt_address;
use crate::history::{Connack, Connection, ConnectionId, History, Identity, Message, MessageId, Role};

const HOST: Host = 100;
/// The end of a simulated connection that has dialed.
const DIALER: usize = 0;
/// Of sessions and messages. No run lasts that long, but a wrong clock is off by more.
pub(crate) const EXPIRY_S: u32 = 3_600;

pub(crate) struct ClientMachine {
    pub(crate) history: History,
    pub(crate) random: Random,
    pub(crate) now_ms: u64,
    pub(crate) last_packet_ms: u64,
    network: SimNetwork,
    sockets: BTreeMap<ConnectionId, Socket>,
}

#[derive(Default)]
struct Socket {
    wire: u64,
    input: BytesMut,
    output: BytesMut,
    /// Only the sending side is closed, so that the history gets the broker's answers.
    is_closed: bool,
    /// The broker's machine has all that the client has sent.
    is_delivered: bool,
    received: Vec<Packet>,
    /// By packet id.
    published: BTreeMap<u16, MessageId>,
}

/// How a client leaves its connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Farewell {
    Disconnect,
    Close,
    /// The socket stays half-open.
    Vanish,
}

pub(crate) fn qos(number: u8) -> QoS {
    rumqttc::v5::mqttbytes::qos(number).expect("it is 0, 1 or 2")
}

impl ClientMachine {
    pub(crate) fn new(seed: u64, network: SimNetwork) -> Self {
        let random = Random::new(seed, "mqtt clients");
        Self {
            history: History::default(),
            random,
            now_ms: 0,
            last_packet_ms: 0,
            network,
            sockets: BTreeMap::new(),
        }
    }

    pub(crate) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        *self.random.pick(choices).expect("there are choices")
    }

    pub(crate) fn connection(&self, id: ConnectionId) -> &Connection {
        &self.history.connections[id]
    }

    /// A client dials again only when its packets have arrived: the README promises no order for a CONNECT that the network delays.
    pub(crate) fn may_dial(&self, client: Identity) -> bool {
        self.sockets.iter().all(|(id, socket)| socket.is_delivered || self.connection(*id).client != client)
    }

    /// Whether the brokers have closed each socket that its client has closed.
    pub(crate) fn is_at_rest(&self) -> bool {
        self.sockets.values().all(|socket| !socket.is_closed)
    }

    pub(crate) fn dial(&mut self, client: Identity, broker: Host) -> ConnectionId {
        let id = self.history.connections.len();
        self.history.connections.push(Connection {
            id,
            client,
            broker,
            dialed_ms: self.now_ms,
            connack: None,
            subscribed_ms: None,
            has_said_disconnect: false,
            left_ms: None,
            ended_ms: None,
            disconnect_code: None,
            deliveries: Vec::new(),
        });
        tracing::debug!("{} dials", self.connection(id));

        let wire = self.network.wires().dial(HOST, mqtt_address(broker));
        self.sockets.insert(id, Socket { wire, ..Socket::default() });
        id
    }

    pub(crate) fn send_connect(
        &mut self,
        id: ConnectionId,
        expiry_s: u32,
        window: Option<u16>,
        will: Option<Message>,
    ) {
        let client = self.connection(id).client;
        let session_expiry_interval = client.is_durable.then_some(expiry_s);
        let properties = Some(ConnectProperties {
            session_expiry_interval,
            receive_maximum: window,
            ..ConnectProperties::new()
        });
        let connect = Connect {
            client_id: client.client_id(),
            clean_start: !client.is_durable,
            keep_alive: 0,
            properties,
        };

        will.inspect(|will| self.note_message(*will));
        let will =
            will.map(|will| LastWill::new(will.topic, will.payload(), qos(will.qos), will.retain, None));
        self.send(id, &Packet::Connect(connect, will, None));
    }

    pub(crate) fn publish(&mut self, message: Message, pkid: u16) {
        self.note_message(message);
        self.socket(message.connection).published.insert(pkid, message.id);

        let properties = self.random.once_in(4).then(|| PublishProperties {
            message_expiry_interval: Some(EXPIRY_S),
            ..PublishProperties::default()
        });
        let plain = Publish::new(message.topic, qos(message.qos), message.payload(), properties);
        let dup = message.original != message.id;
        self.send(
            message.connection,
            &Packet::Publish(Publish { pkid, dup, retain: message.retain, ..plain }),
        );
    }

    fn note_message(&mut self, message: Message) {
        tracing::debug!(original = message.original, "{message} is sent");
        self.history.messages.push(message);
    }

    pub(crate) fn send(&mut self, id: ConnectionId, packet: &Packet) {
        packet.write(self.output(id), None).expect("the packet is valid");
    }

    pub(crate) fn output(&mut self, id: ConnectionId) -> &mut BytesMut {
        &mut self.socket(id).output
    }

    pub(crate) fn leave(&mut self, id: ConnectionId, farewell: Farewell) {
        tracing::debug!("c{id} is left: {farewell:?}");
        if farewell == Farewell::Disconnect {
            self.send(id, &Packet::Disconnect(Disconnect::new(DisconnectReasonCode::NormalDisconnection)));
        }
        self.socket(id).is_closed = farewell != Farewell::Vanish;

        let connection = &mut self.history.connections[id];
        connection.left_ms = Some(self.now_ms);
        connection.has_said_disconnect = farewell == Farewell::Disconnect;
    }

    pub(crate) fn receive(&mut self, id: ConnectionId) -> Vec<Packet> {
        std::mem::take(&mut self.socket(id).received)
    }

    fn socket(&mut self, id: ConnectionId) -> &mut Socket {
        self.sockets.get_mut(&id).expect("a client forgets a connection in the tick of its end")
    }

    /// Moves the bytes of all sockets. The clients act after this call.
    pub(crate) fn tick(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        let mut sockets = std::mem::take(&mut self.sockets);
        sockets.retain(|id, _| self.connection(*id).ended_ms.is_none());

        for (id, socket) in &mut sockets {
            let is_open = socket.exchange(&self.network);
            while let Some(packet) = socket.next_packet(self.connection(*id).client.role) {
                self.note_packet(*id, socket, &packet);
                socket.received.push(packet);
            }

            if !is_open {
                tracing::debug!("c{id} has ended with {:02X?}", self.connection(*id).disconnect_code);
                self.network.wires().leave(socket.wire, DIALER);
                self.history.connections[*id].ended_ms = Some(now_ms);
                self.last_packet_ms = now_ms;
            }
        }
        self.sockets = sockets;
    }

    fn note_packet(&mut self, id: ConnectionId, socket: &Socket, packet: &Packet) {
        self.last_packet_ms = self.now_ms;
        let connection = &mut self.history.connections[id];
        match packet {
            Packet::ConnAck(connack) => {
                tracing::debug!("c{id} gets a CONNACK: {:?}", connack.code);
                let is_accepted = connack.code == ConnectReturnCode::Success;
                connection.connack =
                    Some(Connack { at_ms: self.now_ms, is_accepted, has_session: connack.session_present });
            }
            Packet::SubAck(_) => {
                tracing::debug!("c{id} gets a SUBACK for QoS {:?}", connection.client.qos);
                connection.subscribed_ms = Some(self.now_ms);
            }
            Packet::Disconnect(disconnect) => connection.disconnect_code = Some(disconnect.reason_code as u8),
            Packet::PubAck(PubAck { pkid, reason: PubAckReason::Success, .. })
            | Packet::PubRec(PubRec { pkid, reason: PubRecReason::Success, .. }) => {
                let message = socket.published[pkid];
                tracing::debug!("m{message} is acknowledged");
                self.history.messages[message].is_acknowledged = true;
                self.history.acknowledged_ms.insert(message, self.now_ms);
            }
            _ => {}
        }
    }
}

impl Socket {
    /// Returns false when the broker's side has ended.
    fn exchange(&mut self, network: &SimNetwork) -> bool {
        let context = &Context::from_waker(Waker::noop());
        let mut wires = network.wires();
        match wires.poll_dialed(self.wire, context) {
            Poll::Pending => return true,
            Poll::Ready(Err(_)) => return false,
            Poll::Ready(Ok(())) => {}
        }

        if !self.output.is_empty()
            && let Poll::Ready(Ok(bytes)) = wires.poll_write(self.wire, DIALER, &self.output, context)
        {
            drop(self.output.split_to(bytes));
        }
        if self.is_closed && self.output.is_empty() {
            wires.shut_down(self.wire, DIALER);
        }
        self.is_delivered = self.output.is_empty() && wires.has_delivered(self.wire, DIALER);

        match wires.poll_read(self.wire, DIALER, usize::MAX, context) {
            Poll::Ready(Ok(bytes)) if !bytes.is_empty() => self.input.extend_from_slice(&bytes),
            Poll::Ready(_) => return false,
            Poll::Pending => {}
        }
        true
    }

    fn next_packet(&mut self, role: Role) -> Option<Packet> {
        match *self.input {
            [] => return None,
            // The only packet of MQTT 3.1.1 is a CONNACK. It is read as the nearest CONNACK of MQTT 5.
            [0x20, 2, flags, code] if role == Role::Quitter => {
                self.input = BytesMut::from_iter([0x20, 3, flags, if code == 0 { 0 } else { 0x80 }, 0]);
            }
            _ => {}
        }

        match Packet::read(&mut self.input, None) {
            Err(Error::InsufficientBytes(_)) => None,
            packet => Some(packet.expect("the broker sends valid packets")),
        }
    }
}
