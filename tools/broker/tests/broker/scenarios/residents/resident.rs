//! One client that subscribes with each connection, as a device or a dashboard does.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::ticker::{SeenTicks, TICK_TOPIC};
use crate::harness::QoS::{AtLeastOnce, AtMostOnce};
use crate::harness::packets::{
    DisconnectReasonCode, Filter, Packet, Publish, Subscribe, SubscribeReasonCode,
};
use crate::harness::{Client, Options, PATIENCE, QoS, message, text};

pub(super) const STATE_FILTER: &str = "resident/state/+";
/// Shorter than a stall, so a roaming client leaves its CONNECT behind.
const CONNACK_PATIENCE: Duration = Duration::from_millis(1_500);
/// Short enough to be back before the routes of a former incarnation are deleted.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

pub(super) struct Resident {
    pub(super) id: String,
    pub(super) is_durable: bool,
    pub(super) qos: QoS,
    /// A device has a retained will, and retains "online" with each connection.
    pub(super) is_device: bool,
    /// A roaming client tries the next broker after each failure. The others wait for their own broker.
    pub(super) roams: bool,
    /// The broker to try first; `None`: the client is switched off. Each change closes the socket.
    pub(super) target: watch::Sender<Option<usize>>,
    pub(super) connection: Mutex<Option<Connected>>,
    pub(super) violations: Mutex<Vec<String>>,
}

/// A connection that has got its SUBACK.
pub(super) struct Connected {
    pub(super) attempt: u64,
    pub(super) broker: usize,
    /// The last payload of each device's topic.
    pub(super) states: BTreeMap<String, String>,
    /// Topic and payload.
    pub(super) probes: BTreeSet<(String, String)>,
    pub(super) ticks: SeenTicks,
}

impl Resident {
    /// The four bits of `kind` choose among all kinds of clients.
    pub(super) fn new(home: usize, kind: u8) -> Self {
        Self {
            id: format!("resident{home}-{kind}"),
            is_durable: kind & 1 != 0,
            qos: if kind & 2 != 0 { AtLeastOnce } else { AtMostOnce },
            is_device: kind & 4 != 0,
            roams: kind & 8 != 0,
            target: watch::Sender::new(Some(home)),
            connection: Mutex::default(),
            violations: Mutex::default(),
        }
    }

    pub(super) fn state_topic(&self) -> String {
        format!("resident/state/{}", self.id)
    }

    /// Each matches one subscription alone, since a wildcard route of the same broker would hide a missing exact route.
    pub(super) fn probe_topics(&self) -> [String; 3] {
        ["exact", "wildcard/probe", "job"].map(|kind| format!("resident/{}/{kind}", self.id))
    }

    /// The last two belong to this attempt alone. While their routes are left, so may be others of a former incarnation.
    pub(super) fn filters(&self, attempt: u64) -> [String; 7] {
        let own = format!("resident/{}", self.id);
        let attempt = if self.is_durable { 0 } else { attempt };
        [
            STATE_FILTER.to_owned(),
            TICK_TOPIC.to_owned(),
            format!("{own}/exact"),
            format!("{own}/wildcard/#"),
            format!("$share/group/{own}/job"),
            format!("{own}/{attempt}"),
            format!("{own}/{attempt}/+"),
        ]
    }

    pub(super) async fn run(self: Arc<Self>, brokers: Vec<SocketAddr>) {
        let mut targets = self.target.subscribe();
        let mut broker = *targets.borrow_and_update();
        let mut has_session = false;
        for attempt in 1.. {
            let connection = async {
                let Some(broker) = broker else { return std::future::pending().await };
                let _ = self.stay_connected(brokers[broker], broker, attempt, &mut has_session).await;
                broker
            };
            broker = tokio::select! {
                failed = connection => Some((failed + usize::from(self.roams)) % brokers.len()),
                _ = targets.changed() => *targets.borrow(),
            };

            *self.connection.lock() = None;
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn stay_connected(
        &self,
        address: SocketAddr,
        broker: usize,
        attempt: u64,
        has_session: &mut bool,
    ) -> io::Result<()> {
        let patience = if self.roams { CONNACK_PATIENCE } else { PATIENCE };
        let mut client = timeout(patience, Client::try_connect(address, &self.options(attempt))).await??;
        if std::mem::replace(has_session, self.is_durable) && !client.connack().session_present {
            self.violations.lock().push(format!("attempt {attempt} has found no session"));
        }

        if self.is_device {
            let online = message(&self.state_topic(), self.qos, &format!("online {attempt}"));
            let pkid = if self.qos == AtMostOnce { 0 } else { client.packet_id() };
            client.send(Packet::Publish(Publish { pkid, retain: true, ..online })).await;
        }
        let filters = self.filters(attempt).map(|filter| Filter::new(filter, self.qos));
        let subscribe = Subscribe { pkid: client.packet_id(), ..Subscribe::new_many(filters, None) };
        client.send(Packet::Subscribe(subscribe)).await;

        loop {
            match client.try_next().await? {
                Packet::SubAck(ack) => {
                    assert_eq!(ack.return_codes, [SubscribeReasonCode::Success(self.qos); 7]);
                    let (states, probes) = Default::default();
                    let ticks = SeenTicks::from_now();
                    *self.connection.lock() = Some(Connected { attempt, broker, states, probes, ticks });
                }
                Packet::Publish(message) => {
                    self.note(&message);
                    client.acknowledge(&message).await;
                }
                // This client closes each socket before it opens the next socket.
                Packet::Disconnect(end) if end.reason_code == DisconnectReasonCode::SessionTakenOver => {
                    self.violations
                        .lock()
                        .push(format!("attempt {attempt} was taken over by a closed attempt"));
                }
                _ => {}
            }
        }
    }

    fn options(&self, attempt: u64) -> Options {
        let mut options =
            if self.is_durable { Options::durable(&self.id) } else { Options::transient(&self.id) };
        if self.is_device {
            options = options.retained_will(&self.state_topic(), &format!("offline {attempt}"));
        }
        options
    }

    fn note(&self, message: &Publish) {
        let Some(connection) = &mut *self.connection.lock() else { return };
        let topic = text(&message.topic);
        if topic == TICK_TOPIC {
            connection.ticks.note(&message.payload);
        } else if topic.starts_with("resident/state/") {
            connection.states.insert(topic, text(&message.payload));
        } else {
            connection.probes.insert((topic, text(&message.payload)));
        }
    }
}
