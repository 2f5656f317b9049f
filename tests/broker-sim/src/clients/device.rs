//! A client that publishes, in one connection after the other.

use std::collections::BTreeMap;

use rumqttc::v5::mqttbytes::v5::{Packet, PubAck, PubComp, PubRec, PubRecReason, PubRel};
use tabularaft_testing::sim::network::Host;

use super::machine::{ClientMachine, EXPIRY_S, Farewell};
use crate::faults::BROKERS;
use crate::history::{ConnectionId, Identity, Message, Role, TOPICS};

const REDIAL_MS: u64 = 100;
/// Below the broker's `receive_maximum`.
const UNFINISHED_MAX: usize = 100;
/// About two commits.
const CLIMAX_LEAD_MS: u64 = 20;
/// In a large batch, each third message exceeds the 1 MiB of a commit. The batch fits a mailbox and a queue.
const LARGE_BATCH_MESSAGES: u64 = 15;
const LARGE_MESSAGE_BYTES: usize = 1_100_000;

/// How the devices behave in one round. Rounds differ widely, so that each kind of race has rounds in which it is frequent.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    pub(crate) until_ms: u64,
    /// Later messages would repair a stale subscriber, so from this time on the devices only reconnect.
    silent_from_ms: u64,
    /// All devices publish just before this time, so that the round's fault meets commits that are under way.
    climax_ms: u64,
    /// Devices connect elsewhere, so that a fault of this broker meets only subscribers.
    avoided: Option<Host>,
    topics: usize,
    batch_max: u64,
    pause_ms_max: u64,
    batches_per_connection: u64,
    retained_percent: u64,
    will_percent: u64,
    one_shot_percent: u64,
    roaming_percent: u64,
    /// At the climax, the first device publishes a large batch.
    has_large_batch: bool,
}

impl Traffic {
    pub(crate) fn draw(
        machine: &mut ClientMachine,
        climax_ms: u64,
        until_ms: u64,
        faulty: Option<Host>,
    ) -> Self {
        let batches = machine.pick(&[3, 8, 20]);
        let meanwhile_ms = machine.random.between(climax_ms, until_ms);
        let mixed = Self {
            until_ms,
            silent_from_ms: machine.pick(&[climax_ms + 1, meanwhile_ms, until_ms]),
            climax_ms,
            avoided: faulty.filter(|_| machine.random.once_in(3)),
            topics: machine.pick(&[1, 2, TOPICS.len()]),
            batch_max: machine.pick(&[1, 2, 4]),
            pause_ms_max: 2 * (until_ms - machine.now_ms) / batches,
            batches_per_connection: machine.pick(&[2, 4, 30]),
            retained_percent: machine.pick(&[0, 50, 100]),
            will_percent: machine.pick(&[0, 50, 100]),
            one_shot_percent: machine.pick(&[0, 30, 80]),
            roaming_percent: machine.pick(&[0, 20, 80]),
            has_large_batch: false,
        };

        // Letters and queued messages of different brokers cross only in a flood.
        if faulty.is_none() && machine.random.once_in(5) {
            return Self {
                topics: 1,
                pause_ms_max: 10,
                batches_per_connection: 1_000,
                retained_percent: 0,
                one_shot_percent: 0,
                ..mixed
            };
        }
        mixed
    }

    /// The other devices keep setting the retained topics of the large batch.
    pub(crate) fn with_large_batch(self) -> Self {
        Self {
            has_large_batch: true,
            silent_from_ms: self.until_ms,
            topics: TOPICS.len(),
            batch_max: 1,
            pause_ms_max: 30,
            batches_per_connection: 1_000,
            retained_percent: 100,
            one_shot_percent: 0,
            ..self
        }
    }
}

pub(crate) struct Device {
    client: Identity,
    broker: Host,
    connection: Option<ConnectionId>,
    acts_at_ms: u64,
    climax_ms: u64,
    last_packet_id: u16,
    /// By packet id. Without a message, the device waits for the PUBCOMP.
    unfinished: BTreeMap<u16, Option<Message>>,
}

impl Device {
    pub(crate) fn new(machine: &mut ClientMachine, number: usize) -> Self {
        Self {
            client: Identity {
                role: Role::Device,
                number,
                is_durable: machine.random.once_in(3),
                qos: [0; _],
            },
            broker: machine.random.below(BROKERS as u64) as Host,
            connection: None,
            acts_at_ms: 0,
            climax_ms: 0,
            last_packet_id: 0,
            unfinished: BTreeMap::new(),
        }
    }

    pub(crate) fn is_at_rest(&self, machine: &ClientMachine) -> bool {
        self.unfinished.is_empty() && self.connection.is_none_or(|id| machine.connection(id).is_accepted())
    }

    pub(crate) fn begin_round(&mut self, machine: &mut ClientMachine, traffic: &Traffic) {
        self.acts_at_ms = 0;
        self.climax_ms = traffic.climax_ms - machine.random.below(CLIMAX_LEAD_MS);
        if let Some(id) = self.connection.take_if(|_| traffic.avoided == Some(self.broker)) {
            machine.leave(id, Farewell::Disconnect);
        }
    }

    pub(crate) fn tick(&mut self, machine: &mut ClientMachine, traffic: &Traffic) {
        if let Some(id) = self.connection {
            for packet in machine.receive(id) {
                self.handle(machine, id, &packet);
            }
            if !machine.connection(id).is_open() {
                self.forget_connection();
                self.acts_at_ms = machine.now_ms + REDIAL_MS;
            } else if machine.now_ms == self.climax_ms && machine.connection(id).is_accepted() {
                self.publish_batch(machine, id, traffic);
            }
        }
        if machine.now_ms < self.acts_at_ms {
            return;
        }

        let is_active = machine.now_ms < traffic.until_ms;
        match self.connection {
            Some(id) if is_active => self.act(machine, id, traffic),
            None if (is_active || !self.unfinished.is_empty()) && machine.may_dial(self.client) => {
                self.connect(machine, traffic)
            }
            _ => return,
        }

        let is_in_burst = machine.random.once_in(3);
        self.acts_at_ms =
            machine.now_ms + 1 + machine.random.below(if is_in_burst { 10 } else { traffic.pause_ms_max });
    }

    fn connect(&mut self, machine: &mut ClientMachine, traffic: &Traffic) {
        while machine.random.below(100) < traffic.roaming_percent || traffic.avoided == Some(self.broker) {
            self.broker = machine.random.below(BROKERS as u64) as Host;
        }
        let id = machine.dial(self.client, self.broker);
        let is_silent = machine.now_ms >= traffic.silent_from_ms;
        let has_will = !is_silent && machine.random.below(100) < traffic.will_percent;
        let will = has_will.then(|| Message { is_will: true, ..draw_message(machine, id, traffic) });
        machine.send_connect(id, EXPIRY_S, None, will);
        self.connection = Some(id);

        if !is_silent && self.unfinished.is_empty() && machine.random.below(100) < traffic.one_shot_percent {
            self.publish_batch(machine, id, traffic);
            self.leave(machine, id, &[Farewell::Disconnect, Farewell::Close]);
        }
    }

    fn act(&mut self, machine: &mut ClientMachine, id: ConnectionId, traffic: &Traffic) {
        let leaves = machine.random.once_in(traffic.batches_per_connection);
        match (machine.connection(id).is_accepted(), leaves) {
            // The device gives up on a broker that does not acknowledge.
            (true, _) if machine.now_ms >= traffic.silent_from_ms && !self.unfinished.is_empty() => {
                self.leave(machine, id, &[Farewell::Close, Farewell::Vanish]);
                self.broker = (self.broker + 1) % BROKERS;
            }
            (true, false) if machine.now_ms < traffic.silent_from_ms => {
                self.publish_batch(machine, id, traffic)
            }
            (true, true) => {
                self.leave(machine, id, &[Farewell::Disconnect, Farewell::Close, Farewell::Vanish])
            }
            (false, true) => self.leave(machine, id, &[Farewell::Close]),
            (_, false) => {}
        }
    }

    fn leave(&mut self, machine: &mut ClientMachine, id: ConnectionId, farewells: &[Farewell]) {
        let farewell = machine.pick(farewells);
        machine.leave(id, farewell);
        self.forget_connection();
    }

    fn forget_connection(&mut self) {
        self.connection = None;
        self.unfinished.retain(|_, _| self.client.is_durable);
    }

    fn publish_batch(&mut self, machine: &mut ClientMachine, id: ConnectionId, traffic: &Traffic) {
        let is_large = traffic.has_large_batch && self.client.number == 0 && machine.now_ms == self.climax_ms;
        let count =
            if is_large { LARGE_BATCH_MESSAGES } else { machine.random.between(1, traffic.batch_max) };

        for position in 0..count {
            if self.unfinished.len() >= UNFINISHED_MAX {
                return;
            }
            let padding = if is_large && position % 3 == 0 { LARGE_MESSAGE_BYTES } else { 0 };
            let message = Message { padding, ..draw_message(machine, id, traffic) };
            self.last_packet_id += 1;
            self.unfinished.extend((message.qos > 0).then_some((self.last_packet_id, Some(message))));
            machine.publish(message, self.last_packet_id);
        }
    }

    fn handle(&mut self, machine: &mut ClientMachine, id: ConnectionId, packet: &Packet) {
        match *packet {
            Packet::ConnAck(_) if machine.connection(id).is_accepted() => self.repeat_unfinished(machine, id),
            Packet::PubRec(PubRec { pkid, reason: PubRecReason::Success, .. }) => {
                self.unfinished.insert(pkid, None);
                machine.send(id, &Packet::PubRel(PubRel::new(pkid, None)));
            }
            Packet::PubAck(PubAck { pkid, .. })
            | Packet::PubRec(PubRec { pkid, .. })
            | Packet::PubComp(PubComp { pkid, .. }) => {
                self.unfinished.remove(&pkid);
            }
            _ => {}
        }
    }

    fn repeat_unfinished(&self, machine: &mut ClientMachine, connection: ConnectionId) {
        for (&packet_id, &message) in &self.unfinished {
            let id = machine.history.messages.len();
            match message {
                Some(message) => {
                    machine.publish(Message { id, connection, sent_ms: machine.now_ms, ..message }, packet_id)
                }
                None => machine.send(connection, &Packet::PubRel(PubRel::new(packet_id, None))),
            }
        }
    }
}

fn draw_message(machine: &mut ClientMachine, connection: ConnectionId, traffic: &Traffic) -> Message {
    let id = machine.history.messages.len();
    Message {
        id,
        original: id,
        connection,
        topic: machine.pick(&TOPICS[..traffic.topics]),
        qos: machine.pick(&[0, 0, 0, 1, 1, 2]),
        retain: machine.random.below(100) < traffic.retained_percent,
        is_will: false,
        padding: 0,
        sent_ms: machine.now_ms,
        is_acknowledged: false,
    }
}
