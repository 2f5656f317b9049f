//! What the broker's README allows. Each excuse names its section there, and needs a fault that was injected in the same round.
//! Only the race of a one-shot, and the jobs of transient members, need no fault.

use crate::faults::{FaultMix, SHORT_GRACE_MS};
use crate::history::FaultKind::{BrokenLink, Cut, Deployment, Drain, FullQueue, Kill, Lag, Stall};
use crate::history::{Connection, Fault, FaultKind, History, Message, Role};

/// A take-over waits 1 s, and no other wait for a broker is shorter. The ordinary work of a connection adds to a fault's time.
const GIVEN_UP_MS: u64 = 700;
/// With the election and the catching up that follow, a cut of this length can outlast `partition.after_ms`.
const QUORUM_LOST_MS: u64 = 3_000;
/// A connection keeps its client id for some commits after the end of its socket.
const RELEASE_MS: u64 = 250;
/// An election, and the second after a stall in which a broker takes each CONNECT for an old CONNECT.
const RECOVERY_MS: u64 = 3_000;
/// A broker serves until a backlog for that broker has not moved for so long.
pub(super) const BACKLOG_AGE_MS_MAX: u64 = 10_000;

const MESSAGES_MISSED: u8 = 0x80;
const USE_ANOTHER_SERVER: u8 = 0x9C;
const SERVER_MOVED: u8 = 0x9D;

pub(super) type Excuse = Option<&'static str>;

/// The circumstances of one round.
pub(super) struct Excuses<'h> {
    history: &'h History,
    mix: FaultMix,
    round: usize,
    faults: Vec<&'h Fault>,
}

impl<'h> Excuses<'h> {
    pub(super) fn at(history: &'h History, mix: FaultMix, at_ms: u64) -> Self {
        let round = history.round(at_ms);
        let faults = history.faults.iter().filter(|fault| history.round(fault.from_ms) == round).collect();
        Self { history, mix, round, faults }
    }

    /// "Exceptions".
    pub(super) fn for_stale_subscriber(&self, stored: &Message) -> Excuse {
        self.is_killed_with(stored).then_some("excused: a kill between the commit and the fan-out")
    }

    /// "Limits of the promises", and "Wills".
    pub(super) fn for_gap(&self, message: &Message) -> Excuse {
        let publisher = self.history.publisher(message);
        if self.is_killed_with(message) {
            Some("excused: unacknowledged at a killed broker")
        } else if message.is_will {
            (self.may_time_out(publisher) || self.may_lose_quorum(publisher))
                .then_some("excused: a will that the next connection has passed")
        } else {
            (!message.is_acknowledged && self.is_cut_short(publisher))
                .then_some("excused: unacknowledged at a disconnect during a fault")
        }
    }

    /// "Full queues".
    pub(super) fn for_full_queue(&self, subscriber: &Connection, message: &Message) -> Excuse {
        let is_queued = subscriber.client.gets_queued(message);
        // A queue's debt lasts for a minute, so the faults of earlier rounds count too.
        let was_busy = self.history.faults.iter().any(|fault| {
            fault.kind == FullQueue
                && fault.broker == subscriber.client.number
                && self.history.round(fault.from_ms) <= self.round
        });
        (is_queued && was_busy).then_some("excused: a full queue")
    }

    /// "Shared subscriptions": the group may be empty, or its transient member may die with the publisher's broker.
    pub(super) fn for_lost_job(&self) -> Excuse {
        self.connections()
            .filter(|member| member.client.role == Role::Worker && !member.client.is_durable)
            .any(|member| member.ended_ms.is_some_and(|at_ms| self.history.round(at_ms) == self.round))
            .then_some("excused: a transient member has gone")
    }

    /// "Wills": the broker has not come to the DISCONNECT, or to the CONNACK.
    pub(super) fn for_needless_will(&self, connection: &Connection) -> Excuse {
        (self.has(Kill, connection)
            || self.is_cut_short(connection)
            || self.may_time_out(connection)
            || self.may_lose_quorum(connection))
        .then_some("excused: the will of a connection that a fault has ended")
    }

    /// "Connections that do not wait", and "Without a quorum".
    pub(super) fn for_unserved(&self, connection: &Connection) -> Excuse {
        let is_away = [Kill, Drain, Deployment].into_iter().any(|kind| self.has(kind, connection));
        if is_away || self.may_lose_quorum(connection) || self.has_old_broken_link(connection) {
            return Some("excused: a CONNECT at a broker that is away");
        }

        let release_ms =
            RELEASE_MS + self.faults.iter().map(|fault| fault.lasts_ms + RECOVERY_MS).sum::<u64>();
        let is_raced = self.elsewhere(connection).any(|other| {
            Some(other.dialed_ms) <= connection.ended_ms
                && other.ended_ms.is_none_or(|at_ms| at_ms.saturating_add(release_ms) >= connection.dialed_ms)
        });
        (connection.left_ms.is_some() && is_raced)
            .then_some("excused: a one-shot has raced a connection at another broker")
    }

    /// "What disconnects a subscriber".
    pub(super) fn for_disconnect(&self, connection: &Connection) -> Excuse {
        match connection.disconnect_code {
            None if self.has(Kill, connection) => Some("excused: disconnected by a kill"),
            Some(SERVER_MOVED) if self.has(Drain, connection) || self.has(Deployment, connection) => {
                Some("excused: disconnected by a drain")
            }
            Some(USE_ANOTHER_SERVER) if self.may_lose_quorum(connection) => {
                Some("excused: disconnected without a quorum")
            }
            Some(USE_ANOTHER_SERVER) if self.has_old_broken_link(connection) => {
                Some("excused: disconnected for a broken link")
            }
            Some(MESSAGES_MISSED) if self.may_be_purged(connection) || self.may_lose_backlog() => {
                Some("excused: disconnected for lost messages")
            }
            Some(MESSAGES_MISSED) if self.may_be_overtaken() => Some("excused: disconnected as overtaken"),
            _ => None,
        }
    }

    fn has(&self, kind: FaultKind, at: &Connection) -> bool {
        self.faults.iter().any(|fault| fault.kind == kind && fault.broker == at.broker)
    }

    /// "When a link between two brokers is broken".
    fn has_old_broken_link(&self, connection: &Connection) -> bool {
        self.faults.iter().any(|fault| {
            fault.kind == BrokenLink && connection.ended_ms >= Some(fault.from_ms + BACKLOG_AGE_MS_MAX)
        })
    }

    /// Any broker may publish a will.
    fn is_killed_with(&self, message: &Message) -> bool {
        let publisher = self.history.publisher(message);
        !message.is_acknowledged
            && self.faults.iter().any(|fault| {
                fault.kind == Kill
                    && publisher.dialed_ms <= fault.from_ms
                    && (fault.broker == publisher.broker || message.is_will)
            })
    }

    fn is_cut_short(&self, connection: &Connection) -> bool {
        !self.faults.is_empty() && connection.disconnect_code.is_some()
    }

    /// The faults during which a broker may stop waiting for another broker. Any kill may cause an election.
    fn long_faults(&self) -> impl Iterator<Item = &&'h Fault> {
        self.faults.iter().filter(|fault| match fault.kind {
            Kill => true,
            Stall | Cut | BrokenLink | Lag | FullQueue => fault.lasts_ms >= GIVEN_UP_MS,
            Drain | Deployment => false,
        })
    }

    /// Whether the client's connection at another broker may have stopped waiting for this connection.
    fn may_time_out(&self, connection: &Connection) -> bool {
        self.long_faults().next().is_some() && self.elsewhere(connection).next().is_some()
    }

    fn may_be_overtaken(&self) -> bool {
        self.connections().filter(|connection| connection.client.role == Role::Device).any(|device| {
            self.may_time_out(device)
                || self.long_faults().any(|fault| {
                    matches!(fault.kind, Cut | BrokenLink)
                        || (fault.broker == device.broker && fault.kind != FullQueue)
                })
        })
    }

    fn may_lose_quorum(&self, connection: &Connection) -> bool {
        let is_cut_off = self.faults.iter().any(|fault| {
            (matches!(fault.kind, Cut | Lag) || self.faults.len() > 1) && fault.lasts_ms >= QUORUM_LOST_MS
        });
        is_cut_off || self.may_be_purged(connection)
    }

    /// A cut has two ends.
    fn may_be_purged(&self, connection: &Connection) -> bool {
        self.mix == FaultMix::LongAbsences
            && self.faults.iter().any(|fault| {
                fault.lasts_ms >= SHORT_GRACE_MS && (fault.broker == connection.broker || fault.kind == Cut)
            })
    }

    /// A backlog needs one fault, and its loss needs a second fault or a long cut.
    fn may_lose_backlog(&self) -> bool {
        self.faults.len() > 1
            && self.faults.iter().any(|fault| fault.kind == Kill || fault.lasts_ms >= SHORT_GRACE_MS)
    }

    /// The connections that were open during the round.
    fn connections(&self) -> impl Iterator<Item = &'h Connection> {
        self.history.connections.iter().filter(|connection| {
            self.history.round(connection.dialed_ms) <= self.round
                && connection.ended_ms.is_none_or(|at_ms| self.history.round(at_ms) >= self.round)
        })
    }

    fn elsewhere(&self, connection: &Connection) -> impl Iterator<Item = &'h Connection> {
        self.connections()
            .filter(|other| other.client == connection.client && other.broker != connection.broker)
    }
}
