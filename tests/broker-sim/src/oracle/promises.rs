//! The checks. Each names the promise that it belongs to.

use std::collections::{BTreeMap, BTreeSet};

use super::counts::Counts;
use super::excuses::{BACKLOG_AGE_MS_MAX, Excuse, Excuses};
use crate::faults::FaultMix;
use crate::history::{Connection, History, JOB_TOPIC, Message, MessageId, Role, TOPICS};

/// A broker looks at its backlogs once a second, and needs some time to disconnect its clients.
const DEAF_MS_MAX: u64 = BACKLOG_AGE_MS_MAX + 3_000;

/// Returns what was checked and excused, or the first breach of each kind.
pub(crate) fn judge(history: &History, mix: FaultMix) -> Result<Counts, String> {
    let mut oracle = Oracle { history, mix, counts: Counts::default(), breaches: BTreeMap::new() };
    oracle.check_store();
    oracle.check_whole();
    oracle.check_jobs();

    for connection in &history.connections {
        oracle.check_calm(connection);
        if connection.client.role == Role::Subscriber {
            oracle.check_order(connection);
        }
        if connection.client.role == Role::Subscriber && mix == FaultMix::BrokenLinks {
            oracle.check_deafness(connection);
        }
        if connection.client.role == Role::Subscriber && connection.is_open() {
            oracle.check_state(connection);
            oracle.check_gaps(connection);
        }
    }

    if oracle.breaches.is_empty() {
        return Ok(oracle.counts);
    }
    let last_faults: Vec<_> =
        history.faults.iter().filter(|fault| Some(&fault.from_ms) > history.rounds_ms.last()).collect();
    let breaches: Vec<_> = oracle.breaches.iter().map(|(kind, case)| format!("{kind}: {case}")).collect();
    Err(format!("after {last_faults:?}\n  {}", breaches.join("\n  ")))
}

struct Oracle<'h> {
    history: &'h History,
    mix: FaultMix,
    counts: Counts,
    breaches: BTreeMap<&'static str, String>,
}

impl<'h> Oracle<'h> {
    fn report(&mut self, kind: &'static str, excuse: Excuse, case: String) {
        match excuse {
            Some(excuse) => self.counts.count(excuse),
            None => drop(self.breaches.entry(kind).or_insert(case)),
        }
    }

    fn check_store(&mut self) {
        let stored: Vec<_> = self.stored().collect();
        for (position, late) in stored.iter().enumerate() {
            self.counts.count("checked: changes of `retained`");
            for early in &stored[..position] {
                if early.id == late.id {
                    self.report("State, stored twice", None, late.to_string());
                } else if early.topic == late.topic && self.precedes(late, early) {
                    self.report("State, stored out of order", None, format!("{late} after {early}"));
                }
            }
        }
    }

    fn check_state(&mut self, subscriber: &Connection) {
        for topic in TOPICS {
            let stored = self.stored().rfind(|message| message.topic == topic);
            let received =
                subscriber.deliveries.iter().map(|delivery| &self.history.messages[delivery.message]);
            let last = received.rev().find(|message| message.retain && message.topic == topic);

            if last.map(|message| message.original) != stored.map(|message| message.original) {
                let excuse = stored.and_then(|stored| {
                    let excuses = self.excuses_for(stored);
                    excuses.for_stale_subscriber(stored).or(excuses.for_full_queue(subscriber, stored))
                });
                let [last, stored] =
                    [last, stored].map(|message| message.map_or("nothing".to_owned(), Message::to_string));
                self.report(
                    "State, stale",
                    excuse,
                    format!("{subscriber} ends on {last}, and {stored} is stored"),
                );
            }
        }
    }

    fn check_order(&mut self, subscriber: &'h Connection) {
        let former = self.session_of(subscriber).filter(|connection| connection.id < subscriber.id);
        let mut got: Vec<_> = former.flat_map(|connection| self.routed_to(connection)).collect();
        let resumed_at = got.len();

        for late in self.routed_to(subscriber) {
            self.counts.count("checked: deliveries");
            let is_exactly_once = subscriber.client.qos_of(late) == 2 && subscriber.client.is_durable;
            if got[resumed_at..].iter().any(|early| early.id == late.id)
                || (is_exactly_once && got.iter().any(|early| early.original == late.original))
            {
                self.report("Order, twice", None, format!("{subscriber} gets {late}"));
            }

            if got.iter().all(|early| early.id != late.id)
                && let Some(early) = got
                    .iter()
                    .find(|early| (early.topic == late.topic || late.is_will) && self.precedes(late, early))
            {
                self.report("Order, swapped", None, format!("{subscriber} gets {late} after {early}"));
            }
            got.push(late);
        }
    }

    fn check_gaps(&mut self, subscriber: &'h Connection) {
        let session: Vec<_> = self.session_of(subscriber).collect();
        let got: BTreeSet<_> = session
            .iter()
            .flat_map(|connection| self.routed_to(connection))
            .map(|message| message.original)
            .collect();
        let first_suback_ms = session.iter().find_map(|connection| connection.subscribed_ms);

        for message in self.history.messages.iter().filter(|message| !got.contains(&message.original)) {
            let is_queued = subscriber.client.gets_queued(message);
            let suback_ms = if is_queued { first_suback_ms } else { subscriber.subscribed_ms };
            if self.published_after_ms(message) > suback_ms {
                let excuses = self.excuses_for(message);
                // A will is queued in the commit that takes the will.
                let excuse = excuses
                    .for_gap(message)
                    .filter(|_| !(is_queued && message.is_will))
                    .or(excuses.for_full_queue(subscriber, message));
                let kind = if message.is_will { "Whole, a will is missing" } else { "No gap" };
                self.report(kind, excuse, format!("{subscriber} lacks {message}"));
            }
        }
    }

    /// An acknowledged message arrives in time, or the connection ends. `check_gaps` finds a message that never arrives.
    fn check_deafness(&mut self, subscriber: &'h Connection) {
        let Some(subscribed_ms) = subscriber.subscribed_ms else { return };
        for (&id, acknowledged_ms) in &self.history.acknowledged_ms {
            let message = &self.history.messages[id];
            if self.history.messages[message.original].sent_ms <= subscribed_ms {
                continue;
            }

            self.counts.count("checked: delays beside a broken link");
            let is_message = |id: MessageId| self.history.messages[id].original == message.original;
            let arrived_ms =
                subscriber.deliveries.iter().find(|it| is_message(it.message)).map(|it| it.at_ms);
            if arrived_ms.or(subscriber.left_ms).or(subscriber.ended_ms) > Some(acknowledged_ms + DEAF_MS_MAX)
            {
                self.report("No gap, connected and deaf", None, format!("{subscriber} waits for {message}"));
            }
        }
    }

    fn check_jobs(&mut self) {
        let workers: Vec<_> = self
            .history
            .connections
            .iter()
            .filter(|connection| connection.client.role == Role::Worker)
            .collect();
        let done: BTreeSet<_> =
            workers.iter().flat_map(|worker| self.routed_to(worker)).map(|job| job.original).collect();

        for job in self
            .history
            .messages
            .iter()
            .filter(|message| message.topic == JOB_TOPIC && message.is_acknowledged)
        {
            if !workers.is_empty() && !done.contains(&job.original) {
                let excuses = self.excuses_for(job);
                let excuse = excuses
                    .for_lost_job()
                    .or(workers.iter().find_map(|worker| excuses.for_full_queue(worker, job)));
                self.report("No gap, a job is lost", excuse, job.to_string());
            }
        }
    }

    fn check_whole(&mut self) {
        let delivered = self
            .history
            .connections
            .iter()
            .flat_map(|connection| &connection.deliveries)
            .map(|delivery| delivery.message);
        let published: BTreeSet<MessageId> =
            delivered.chain(self.stored().map(|message| message.id)).collect();

        for message in &self.history.messages {
            self.counts.count("checked: messages and wills");
            let connection = self.history.publisher(message);
            let excuses = self.excuses_for(message);
            let case = format!("{message} of {connection}");
            match (published.contains(&message.id), message.is_will) {
                (true, true) if self.published_after_ms(message).is_none() => {
                    let excuse = excuses.for_needless_will(connection).filter(|_| !connection.is_open());
                    self.report("Whole, a needless will", excuse, case);
                }
                // A killed broker may not have written its CONNACK yet.
                (true, false) if !connection.is_accepted() => {
                    self.report("Whole, published without a CONNACK", excuses.for_gap(message), case);
                }
                (false, false) if !connection.is_accepted() => {
                    self.report("Whole, a one-shot is dropped", excuses.for_unserved(connection), case);
                }
                _ => {}
            }
        }
    }

    fn check_calm(&mut self, connection: &'h Connection) {
        self.counts.count("checked: connections");
        let had_session = self
            .session_of(connection)
            .any(|former| former.id < connection.id && self.is_answered_before(former, connection));
        if had_session
            && connection.connack.is_some_and(|connack| connack.is_accepted && !connack.has_session)
        {
            self.report("No gap, a session is lost", None, connection.to_string());
        }

        let Some(ended_ms) = connection.ended_ms.filter(|_| connection.left_ms.is_none()) else { return };
        let excuses = Excuses::at(self.history, self.mix, ended_ms);
        if connection.client.role == Role::Quitter {
            if connection.is_refused() {
                self.report("Calm, a client is stranded", None, connection.to_string());
            }
        } else if connection.is_refused() {
            self.report("Calm, refused", excuses.for_unserved(connection), connection.to_string());
        } else if connection.is_accepted() {
            let case = format!("{connection} with {:02X?} at {ended_ms} ms", connection.disconnect_code);
            self.report("Calm, disconnected", excuses.for_disconnect(connection), case);
        }
    }

    /// Whether the promise of order puts the first message before the second.
    fn precedes(&self, first: &Message, second: &Message) -> bool {
        let former = self.history.publisher(first);
        let later = self.history.publisher(second);
        if former.id == later.id {
            return (first.is_will, first.id) < (second.is_will, second.id);
        }
        former.client == later.client
            && former.id < later.id
            && (former.broker == later.broker || self.is_answered_before(former, later))
    }

    fn is_answered_before(&self, former: &Connection, later: &Connection) -> bool {
        former.connack.is_some_and(|connack| connack.is_accepted && connack.at_ms <= later.dialed_ms)
    }

    /// A time before the message's publication; `None` if the message is not due.
    fn published_after_ms(&self, message: &Message) -> Option<u64> {
        let connection =
            Some(self.history.publisher(message)).filter(|connection| connection.is_accepted())?;
        if !message.is_will {
            return Some(self.history.messages[message.original].sent_ms);
        }

        let ended_ms = connection.ended_ms.filter(|_| !connection.has_said_disconnect)?;
        Some(self.history.rounds_ms[self.history.round(ended_ms) - 1].max(connection.dialed_ms))
    }

    /// A will belongs to the round in which its connection has ended.
    fn excuses_for(&self, message: &Message) -> Excuses<'h> {
        let ended_ms = self.history.publisher(message).ended_ms.filter(|_| message.is_will);
        Excuses::at(self.history, self.mix, ended_ms.unwrap_or(message.sent_ms))
    }

    fn stored(&self) -> impl DoubleEndedIterator<Item = &'h Message> + use<'h> {
        let history = self.history;
        history.stored.iter().map(|(_, message)| &history.messages[*message])
    }

    /// The messages that a connection has got, without the replays.
    fn routed_to(&self, connection: &'h Connection) -> impl Iterator<Item = &'h Message> + use<'h> {
        let history = self.history;
        connection
            .deliveries
            .iter()
            .filter(|delivery| !delivery.is_replay)
            .map(|delivery| &history.messages[delivery.message])
    }

    /// The connections that share a session with this connection, which is one of them.
    fn session_of(&self, connection: &'h Connection) -> impl Iterator<Item = &'h Connection> + use<'h> {
        self.history
            .connections_of(connection.client)
            .filter(|other| connection.client.is_durable || other.id == connection.id)
    }
}
