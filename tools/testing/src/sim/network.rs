//! The simulated network: connections that carry bytes in order, with delays, losses, partitions and ends.
//!
//! A packet is an event that is due some milliseconds later. A lost packet arrives later still, as TCP sends it
//! again; packets that a partition holds back are delivered once it is healed. Everything that happens goes into a
//! digest.

mod addresses;
mod large_packets;
mod rollback;
mod sockets;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::task::Waker;

use parking_lot::{Mutex, MutexGuard};

use self::large_packets::LargePackets;
use super::event_counts::EventCounts;
use super::pace::Paces;
use super::packet::{Event, What};
use super::random::Random;

/// How many bytes of one direction may be on their way or unread; then the sender waits.
const WINDOW_BYTES: usize = 256 * 1024;
/// After this long without an acknowledgement from a machine, the kernels of its peers break their connections.
const UNACKNOWLEDGED_MS: u64 = 5_000;
/// When TCP sends a lost packet again.
const RETRANSMIT_MS: u64 = 200;
/// A packet takes one millisecond, and up to this many more.
const JITTER_MS: u64 = 2;
/// One packet in this many is held up on its way, by up to [`HELD_UP_MS`].
const HELD_UP_ONE_IN: u64 = 200;
const HELD_UP_MS: u64 = 30;
const BACKLOG_MAX: usize = 128;

/// Machines by number.
pub type Host = usize;

/// The network that all machines share.
#[derive(Clone)]
pub struct SimNetwork {
    wires: Arc<Mutex<Wires>>,
    /// The network of the world into which a machine of this network was moved.
    successor: Arc<OnceLock<SimNetwork>>,
}

impl SimNetwork {
    pub fn new(random: Random) -> Self {
        Self { wires: Arc::new(Mutex::new(Wires::new(random))), successor: Arc::default() }
    }

    pub fn wires(&self) -> MutexGuard<'_, Wires> {
        self.wires.lock()
    }
}

/// Everything that is connected, and on its way.
pub struct Wires {
    random: Random,
    now_ms: u64,
    digest: u32,
    delivered: u64,
    /// Where each machine listens.
    addresses: BTreeMap<SocketAddr, Host>,
    names: addresses::NameRecords,
    /// Machines without power.
    dark: BTreeSet<Host>,
    listeners: BTreeMap<SocketAddr, Listener>,
    connections: BTreeMap<u64, [End; 2]>,
    last_connection: u64,
    /// By when they are due, and then in the order in which they were sent.
    events: BTreeMap<(u64, u64), Event>,
    sent: u64,
    /// What a partition holds back, by when it was sent.
    held: BTreeMap<u64, Event>,
    blocked: BTreeSet<(Host, Host)>,
    large_packets: LargePackets,
    slow_ms: u64,
    loses_one_in: u64,
    fixed_delay_ms: Option<u64>,
    pub paces: Paces,
    /// When the last packet from one machine to another is due.
    last_due: BTreeMap<(Host, Host), u64>,
    tally: EventCounts,
}

#[derive(Default)]
struct Listener {
    backlog: VecDeque<u64>,
    waker: Option<Waker>,
}

/// One end of a connection: the dialer's is number 0, the listener's number 1.
struct End {
    host: Host,
    address: SocketAddr,
    stage: Stage,
    inbox: VecDeque<u8>,
    /// Bytes sent to this end that it has not read.
    unread: usize,
    /// No event for this end is due before, so that bytes keep their order.
    not_before_ms: u64,
    has_shut_down: bool,
    reader: Option<Waker>,
    /// Waits for the other end to read.
    writer: Option<Waker>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Dialing,
    Refused,
    Open,
    /// The other side sends no more.
    Ended,
    Broken,
    /// This side is gone.
    Gone,
}

impl End {
    fn new(host: Host, address: SocketAddr) -> Self {
        Self {
            host,
            address,
            stage: Stage::Dialing,
            inbox: VecDeque::new(),
            unread: 0,
            not_before_ms: 0,
            has_shut_down: false,
            reader: None,
            writer: None,
        }
    }

    fn become_and_wake(&mut self, stage: Stage) {
        self.stage = stage;
        for waker in [self.reader.take(), self.writer.take()].into_iter().flatten() {
            waker.wake();
        }
    }
}

impl Wires {
    fn new(random: Random) -> Self {
        Self {
            random,
            now_ms: 0,
            digest: 0,
            delivered: 0,
            addresses: BTreeMap::new(),
            names: BTreeMap::new(),
            dark: BTreeSet::new(),
            listeners: BTreeMap::new(),
            connections: BTreeMap::new(),
            last_connection: 0,
            events: BTreeMap::new(),
            sent: 0,
            held: BTreeMap::new(),
            blocked: BTreeSet::new(),
            large_packets: LargePackets::default(),
            slow_ms: 0,
            loses_one_in: 0,
            fixed_delay_ms: None,
            paces: Paces::default(),
            last_due: BTreeMap::new(),
            tally: EventCounts::default(),
        }
    }

    pub fn add_machine(&mut self, host: Host, address: SocketAddr) {
        self.addresses.insert(address, host);
    }

    /// A digest of everything delivered so far and of when, and how much it was.
    pub fn digest(&self) -> (u32, u64) {
        (self.digest, self.delivered)
    }

    /// Counts of what happened to packets.
    pub fn tally(&self) -> &EventCounts {
        &self.tally
    }

    /// Delivers what is due by now.
    pub fn advance(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        while let Some(entry) = self.events.first_entry().filter(|entry| entry.key().0 <= now_ms) {
            let ((_, number), event) = entry.remove_entry();
            let Some(way) = self.way(event.connection, event.to) else { continue };
            if self.large_packets.hold(way, &event, now_ms) {
                self.held.insert(number, event);
            } else if self.blocked.contains(&way) {
                self.tally.count("packet held back by a partition");
                self.held.insert(number, event);
            } else if !self.dark.contains(&way.1) {
                self.deliver(event);
            }
        }
        self.give_up_large_packets();
        self.connections.retain(|_, ends| ends.iter().any(|end| end.stage != Stage::Gone));
    }

    /// Holds back what `from` sends to `to`.
    pub fn block(&mut self, from: Host, to: Host) {
        self.blocked.insert((from, to));
    }

    /// Ends all partitions.
    pub fn heal(&mut self) {
        self.blocked.clear();
        self.large_packets = LargePackets::default();
        // They arrive before everything that was sent later: what was due by now has been held back too.
        for (number, event) in std::mem::take(&mut self.held) {
            self.events.insert((self.now_ms + 1, number), event);
        }
    }

    /// Ends the limits of all links. Packets that are still on their way over one of them arrive at once.
    pub fn widen(&mut self) {
        let narrow = self.paces.clear();
        for end in self.connections.values_mut().flatten() {
            end.not_before_ms = 0;
        }
        // In the order in which they are due, so that the packets of a connection keep theirs.
        for ((due, number), event) in std::mem::take(&mut self.events) {
            let was_narrow = self.way(event.connection, event.to).is_some_and(|way| narrow.contains(&way));
            // A break may be a peer's timeout, which no link delays.
            let arrives_now = was_narrow && !matches!(event.what, What::Break);
            let mut due = if arrives_now { self.now_ms + 1 } else { due };
            if let Some(end) = self.end(event.connection, event.to) {
                due = due.max(end.not_before_ms);
                end.not_before_ms = due;
            }
            self.events.insert((due, number), event);
        }
    }

    /// Delays every packet by `slow_ms`, and loses one in `loses_one_in` (0: none).
    pub fn disturb(&mut self, slow_ms: u64, loses_one_in: u64) {
        (self.slow_ms, self.loses_one_in) = (slow_ms, loses_one_in);
    }

    /// Lets every packet take exactly this long, and what its link adds.
    pub fn fix_delay(&mut self, delay_ms: u64) {
        self.fixed_delay_ms = Some(delay_ms);
    }

    /// Breaks every connection between two machines.
    pub fn break_between(&mut self, a: Host, b: Host) {
        for ends in self.connections.values_mut() {
            let hosts = ends.each_ref().map(|end| end.host);
            if hosts == [a, b] || hosts == [b, a] {
                for end in ends.iter_mut().filter(|end| end.stage != Stage::Gone) {
                    end.become_and_wake(Stage::Broken);
                }
            }
        }
    }

    /// The process of a machine is dead: its kernel ends its connections.
    pub fn process_died(&mut self, host: Host) {
        self.stop_listening(host);
        for (id, number) in self.ends_of(host) {
            self.leave(id, number);
        }
    }

    /// The machine is without power: it sends nothing any more.
    pub fn power_failed(&mut self, host: Host) {
        self.stop_listening(host);
        self.dark.insert(host);
        for (id, number) in self.ends_of(host) {
            if let Some(end) = self.end(id, number) {
                end.become_and_wake(Stage::Gone);
            }
            // No machine sends this break: the peer's own kernel causes it, unless it learns of the end before.
            self.sent += 1;
            let event = Event { connection: id, to: 1 - number, what: What::Break };
            self.events.insert((self.now_ms + UNACKNOWLEDGED_MS, self.sent), event);
        }
    }

    /// The machine has power again.
    pub fn power_returned(&mut self, host: Host) {
        self.dark.remove(&host);
    }

    fn stop_listening(&mut self, host: Host) {
        let addresses = &self.addresses;
        self.listeners.retain(|address, _| addresses.get(address) != Some(&host));
    }

    fn ends_of(&self, host: Host) -> Vec<(u64, usize)> {
        let numbered = self
            .connections
            .iter()
            .flat_map(|(id, ends)| ends.iter().enumerate().map(move |(number, end)| ((*id, number), end)));
        numbered.filter(|(_, end)| end.host == host && end.stage != Stage::Gone).map(|(at, _)| at).collect()
    }

    fn end(&mut self, id: u64, number: usize) -> Option<&mut End> {
        self.connections.get_mut(&id)?.get_mut(number)
    }

    fn note(&mut self, event: &Event) {
        self.delivered += 1;
        let bytes = match &event.what {
            What::Bytes(bytes) => bytes.as_slice(),
            _ => &[],
        };
        for part in [&self.now_ms.to_le_bytes()[..], &event.connection.to_le_bytes(), bytes] {
            self.digest = crc32c::crc32c_append(self.digest, part);
        }
        self.digest = crc32c::crc32c_append(self.digest, &[event.to as u8, event.what.number()]);
    }

    fn deliver(&mut self, event: Event) {
        self.note(&event);
        let Event { connection, to, what } = event;
        if let What::Dial = what {
            return self.dialed(connection);
        }
        let Some(end) = self.end(connection, to) else { return };
        let stage = match (what, end.stage) {
            // A machine that does not know the connection resets it.
            (What::Bytes(_), Stage::Gone) => return self.send(connection, 1 - to, What::Break),
            (_, Stage::Gone | Stage::Broken) => return,
            (What::Bytes(bytes), stage) => {
                end.inbox.extend(bytes);
                stage
            }
            (What::Accepted, _) => Stage::Open,
            (What::Refused, _) => Stage::Refused,
            (What::End, _) => Stage::Ended,
            (What::Break, _) => Stage::Broken,
            (What::Dial, stage) => stage,
        };
        end.become_and_wake(stage);
    }

    fn dialed(&mut self, id: u64) {
        let Some(address) = self.end(id, 1).map(|end| end.address) else { return };
        let Some(listener) = self.listeners.get_mut(&address) else {
            return self.send(id, 0, What::Refused);
        };
        if listener.backlog.len() >= BACKLOG_MAX {
            return;
        }
        listener.backlog.push_back(id);
        if let Some(waker) = listener.waker.take() {
            waker.wake();
        }
        if let Some(end) = self.end(id, 1) {
            end.stage = Stage::Open;
        }
        self.send(id, 0, What::Accepted);
    }

    fn send(&mut self, connection: u64, to: usize, what: What) {
        let mut delay_ms = 1 + self.random.below(JITTER_MS + 1) + self.slow_ms;
        if self.random.once_in(HELD_UP_ONE_IN) {
            delay_ms += self.random.below(HELD_UP_MS);
            self.tally.count("packet held up");
        }
        delay_ms = self.fixed_delay_ms.unwrap_or(delay_ms);
        while self.loses_one_in > 0 && self.random.once_in(self.loses_one_in) {
            delay_ms += RETRANSMIT_MS;
            self.tally.count("packet lost and sent again");
        }
        if let Some(way) = self.way(connection, to) {
            delay_ms += self.paces.carry(self.now_ms, way, what.bytes());
        }
        self.schedule(delay_ms, Event { connection, to, what });
    }

    fn schedule(&mut self, delay_ms: u64, event: Event) {
        let earliest = self.now_ms + delay_ms;
        let Some(end) = self.end(event.connection, event.to) else { return };
        let due = earliest.max(end.not_before_ms);
        end.not_before_ms = due;
        self.note_overtaking(event.connection, event.to, due);
        self.sent += 1;
        self.events.insert((due, self.sent), event);
    }

    /// The machines from which and to which a packet of this connection goes.
    fn way(&self, connection: u64, to: usize) -> Option<(Host, Host)> {
        let [dialer, listener] = self.connections.get(&connection)?.each_ref().map(|end| end.host);
        Some(if to == 1 { (dialer, listener) } else { (listener, dialer) })
    }

    /// Packets of one connection keep their order; those of different ones between the same two machines need not.
    fn note_overtaking(&mut self, connection: u64, to: usize, due: u64) {
        let Some(way) = self.way(connection, to) else { return };
        let last = self.last_due.entry(way).or_default();
        if due < *last {
            self.tally.count("packet that overtook another");
        } else {
            *last = due;
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may panic")]

    use std::task::{Context, Poll};

    use super::super::pace::Pace;
    use super::*;

    #[test]
    fn what_is_on_a_narrow_link_arrives_in_order_once_it_is_widened() {
        let network = SimNetwork::new(Random::new(1, "widen"));
        let mut wires = network.wires();
        let addresses: [SocketAddr; 2] = ["10.0.0.1:1".parse().unwrap(), "10.0.0.2:1".parse().unwrap()];
        for (host, address) in addresses.into_iter().enumerate() {
            wires.add_machine(host, address);
            wires.listen(address).unwrap();
        }
        let context = &Context::from_waker(Waker::noop());
        let id = wires.dial(0, addresses[1]);
        wires.advance(100);
        wires.paces.set(0, 1, Some(Pace { bytes_per_ms: 1, delay_ms: 10 }));
        assert!(wires.poll_write(id, 0, &[1; 50_000], context).is_ready());
        wires.advance(1_000);
        assert!(wires.poll_read(id, 1, usize::MAX, context).is_pending());

        wires.widen();
        assert!(wires.poll_write(id, 0, &[2; 10], context).is_ready());
        wires.advance(2_000);
        let Poll::Ready(Ok(read)) = wires.poll_read(id, 1, usize::MAX, context) else {
            panic!("nothing arrived")
        };
        assert_eq!(read, [vec![1; 50_000], vec![2; 10]].concat());
    }
}
