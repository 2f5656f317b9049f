//! A client that subscribes after each CONNACK, and reconnects when it is disconnected.

use std::collections::{BTreeSet, VecDeque};

use rumqttc::v5::mqttbytes::QoS;
use rumqttc::v5::mqttbytes::v5::{Filter, Packet, PubAck, PubComp, PubRec, Publish, Subscribe, Unsubscribe};
use tabularaft_testing::sim::network::Host;

use super::machine::{ClientMachine, EXPIRY_S, Farewell, qos};
use crate::faults::BROKERS;
use crate::history::{ConnectionId, Delivery, Identity, JOB_TOPIC, Message, Role, TOPICS};

pub(crate) struct Subscriber {
    pub(crate) client: Identity,
    /// The client acknowledges nothing before this time.
    pub(crate) busy_until_ms: u64,
    pub(crate) answer_delay_ms: u64,
    /// The client leaves at this time, and returns.
    pub(crate) leaves_at_ms: Option<u64>,
    /// A worker unsubscribes at this time, disconnects, and does not return.
    pub(crate) retires_at_ms: Option<u64>,
    has_unsubscribed: bool,
    broker: Host,
    is_roaming: bool,
    has_wildcard: bool,
    window: u16,
    connection: Option<ConnectionId>,
    dials_at_ms: u64,
    /// Each with the time at which it is due.
    answers: VecDeque<(u64, Packet)>,
    /// The packet ids of QoS 2 that wait for their PUBREL.
    unreleased: BTreeSet<u16>,
}

impl Subscriber {
    pub(crate) fn new(machine: &mut ClientMachine, client: Identity) -> Self {
        Self {
            client,
            busy_until_ms: 0,
            answer_delay_ms: 0,
            leaves_at_ms: None,
            retires_at_ms: None,
            has_unsubscribed: false,
            broker: client.number % BROKERS,
            is_roaming: machine.random.once_in(3),
            has_wildcard: machine.random.once_in(2) && client.qos.iter().all(|qos| *qos == client.qos[0]),
            window: machine.pick(&[1, 4, 128, 128]),
            connection: None,
            dials_at_ms: 0,
            answers: VecDeque::new(),
            unreleased: BTreeSet::new(),
        }
    }

    pub(crate) fn is_at_rest(&self, machine: &ClientMachine) -> bool {
        match self.connection {
            Some(id) => {
                self.answers.is_empty()
                    && !self.has_unsubscribed
                    && machine.connection(id).subscribed_ms.is_some()
            }
            None => self.has_unsubscribed,
        }
    }

    pub(crate) fn tick(&mut self, machine: &mut ClientMachine) {
        let Some(id) = self.connection else { return self.dial_if_due(machine) };
        for packet in machine.receive(id) {
            self.handle(machine, id, packet);
        }

        let due = self.answers.partition_point(|(at_ms, _)| self.busy_until_ms.max(*at_ms) <= machine.now_ms);
        self.answers.drain(..due).for_each(|(_, answer)| machine.send(id, &answer));

        if machine.connection(id).is_open()
            && machine.connection(id).subscribed_ms.is_some()
            && self.retires_at_ms.take_if(|at_ms| *at_ms <= machine.now_ms).is_some()
        {
            machine.send(
                id,
                &Packet::Unsubscribe(Unsubscribe { pkid: 2, ..Unsubscribe::new(job_filter(), None) }),
            );
            self.has_unsubscribed = true;
            self.leaves_at_ms = Some(machine.now_ms + machine.pick(&[0, 30, 500]));
        }
        if machine.connection(id).is_open()
            && self.leaves_at_ms.take_if(|at_ms| *at_ms <= machine.now_ms).is_some()
        {
            let farewell = machine.pick(&[Farewell::Disconnect, Farewell::Close]);
            machine.leave(id, farewell);
        }
        if !machine.connection(id).is_open() {
            self.connection = None;
            self.answers.clear();
            self.dials_at_ms = machine.now_ms + machine.pick(&[1, 30, 200]);
            self.broker = (self.broker + usize::from(self.is_roaming)) % BROKERS;
        }
    }

    fn dial_if_due(&mut self, machine: &mut ClientMachine) {
        if !self.has_unsubscribed && machine.now_ms >= self.dials_at_ms && machine.may_dial(self.client) {
            let id = machine.dial(self.client, self.broker);
            machine.send_connect(id, EXPIRY_S, Some(self.window), None);
            self.connection = Some(id);
        }
    }

    fn handle(&mut self, machine: &mut ClientMachine, id: ConnectionId, packet: Packet) {
        let answer = match packet {
            Packet::ConnAck(connack) if machine.connection(id).is_accepted() => {
                self.unreleased.retain(|_| connack.session_present);
                return machine.send(id, &self.subscription());
            }
            Packet::Publish(publish) => self.take(machine, id, &publish),
            Packet::PubRel(release) => {
                self.unreleased.remove(&release.pkid);
                Some(Packet::PubComp(PubComp::new(release.pkid, None)))
            }
            _ => None,
        };
        self.answers.extend(answer.map(|answer| (machine.now_ms + self.answer_delay_ms, answer)));
    }

    fn subscription(&self) -> Packet {
        let patterns = match self.client.role {
            Role::Worker => vec![job_filter()],
            _ if self.has_wildcard => vec!["t/#".to_owned()],
            _ => TOPICS.map(str::to_owned).into(),
        };
        let filters = patterns
            .into_iter()
            .zip(self.client.qos)
            .map(|(pattern, wanted)| Filter::new(pattern, qos(wanted)));
        Packet::Subscribe(Subscribe { pkid: 1, ..Subscribe::new_many(filters, None) })
    }

    /// Returns the answer.
    fn take(&mut self, machine: &mut ClientMachine, id: ConnectionId, publish: &Publish) -> Option<Packet> {
        if publish.qos != QoS::ExactlyOnce || self.unreleased.insert(publish.pkid) {
            let message = Message::id_in(&publish.payload).expect("a device has sent the payload");
            tracing::debug!(replay = publish.retain, dup = publish.dup, "c{id} gets m{message}");
            machine.history.connections[id].deliveries.push(Delivery {
                message,
                at_ms: machine.now_ms,
                is_replay: publish.retain,
            });
        }

        match publish.qos {
            QoS::AtMostOnce => None,
            QoS::AtLeastOnce => Some(Packet::PubAck(PubAck::new(publish.pkid, None))),
            QoS::ExactlyOnce => Some(Packet::PubRec(PubRec::new(publish.pkid, None))),
        }
    }
}

fn job_filter() -> String {
    format!("$share/workers/{JOB_TOPIC}")
}
