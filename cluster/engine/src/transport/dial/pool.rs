//! Connections to all peers, each made once and shared.

use std::sync::Arc;
use std::time::{Duration, Instant};

use litemap::LiteMap;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tracing::Instrument;

use crate::base::concurrent::join_all;
use crate::base::runtime::Boxed;
use crate::base::simulation::{self, Mutation};
use crate::base::task::OwnedTask;
use crate::base::{logging, runtime};
use crate::transport::{ConnectError, Connection, Hello, Lane, TransportConfig, Wanted};

/// Makes the hello for a new connection on this lane to the node with this id. Called for each dial, since the
/// local node's identity may have changed.
pub type Greeting = Arc<dyn Fn(Lane, Option<u64>) -> Hello + Send + Sync>;

/// Called with the outcome of each attempt to connect to a node at an address.
pub(crate) type Observer = Arc<dyn Fn(&str, &Wanted, Result<(), &ConnectError>) + Send + Sync>;

/// One connection per node, address and lane. Concurrent callers share one dial, and after a failure the node is not
/// dialed again before a growing pause has passed. A peer whose address changes is dialed at the new one.
///
/// The failures of a node never concern another node, which may have the same address by now.
#[derive(Clone)]
pub struct Pool {
    shared: Arc<Shared>,
}

struct Shared {
    config: TransportConfig,
    greeting: Greeting,
    observer: Observer,
    slots: Mutex<Slots>,
}

/// A connection for calls, copies or probes that nobody has asked for is closed after once to twice this time.
const IDLE: Duration = Duration::from_secs(60);

/// A dial that has no answer after this time may have gone to a machine that was absent.
const UNANSWERED_AFTER: Duration = Duration::from_millis(250);

type Key = (String, Lane, Wanted);
type Outcome = Result<Connection, ConnectError>;

#[derive(Default)]
struct Slots {
    by_key: LiteMap<Key, Slot>,
    /// The number of the last attempt, so that the outcome of a cancelled one is not mistaken for another's.
    last_attempt: u64,
    /// When the idle connections are closed next.
    sweep_at: Option<Instant>,
}

struct Slot {
    state: State,
    /// Failed attempts since the last success.
    failures: u32,
    /// Whether it was asked for since the last sweep.
    is_used: bool,
}

enum State {
    Dialing { attempt: u64, outcome: watch::Receiver<Option<Outcome>>, repeat: Arc<Notify>, _task: OwnedTask },
    Connected(Connection),
    Failed { until: Instant, last: ConnectError },
}

/// What a caller of [`Pool::get`] does next.
enum Step {
    Done(Outcome),
    Wait(watch::Receiver<Option<Outcome>>),
}

impl Pool {
    /// A pool without connections.
    pub fn new(config: TransportConfig, greeting: Greeting, observer: Observer) -> Self {
        Self { shared: Arc::new(Shared { config, greeting, observer, slots: Mutex::default() }) }
    }

    /// The connection to `addr` on `lane`, dialed if need be; `wants` is the id of the node that must be there.
    ///
    /// # Errors
    ///
    /// The dial failed, or an earlier one did and the pause after it is not over: then [`ConnectError::BackingOff`] is
    /// returned at once, so that the caller can try another node.
    ///
    /// # Cancel safety
    ///
    /// Safe: the dial continues for other callers that wait for it.
    pub async fn get(&self, addr: &str, lane: Lane, wants: Option<u64>) -> Outcome {
        self.get_for(addr, lane, wants.into()).await
    }

    /// As [`Self::get`], for any way to name the node.
    ///
    /// # Errors
    ///
    /// As [`Self::get`].
    ///
    /// # Cancel safety
    ///
    /// Safe.
    pub async fn get_for(&self, addr: &str, lane: Lane, wanted: Wanted) -> Outcome {
        let mut outcome = match self.step((addr.to_owned(), lane, wanted)) {
            Step::Done(outcome) => return outcome,
            Step::Wait(outcome) => outcome,
        };
        let decided = outcome.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone());
        decided.unwrap_or_else(|| Err(ConnectError::Cancelled { addr: addr.to_owned() }))
    }

    /// As [`Self::get`], but tries again until `deadline` as long as that may help.
    ///
    /// # Errors
    ///
    /// The error of the last attempt.
    ///
    /// # Cancel safety
    ///
    /// Safe.
    pub(crate) async fn get_until(
        &self,
        addr: &str,
        lane: Lane,
        wants: Option<u64>,
        deadline: Instant,
    ) -> Outcome {
        let mut last =
            ConnectError::TimedOut { addr: addr.to_owned(), stage: "connecting", after: Duration::ZERO };
        loop {
            match runtime::until(deadline, self.get(addr, lane, wants)).await {
                Some(Err(ConnectError::BackingOff { retry_in, last: error, .. })) if error.is_retryable() => {
                    last = *error;
                    if runtime::until(deadline, runtime::sleep(retry_in)).await.is_none() {
                        return Err(last);
                    }
                }
                Some(Err(error)) if error.is_retryable() => last = error,
                Some(outcome) => return outcome,
                None => return Err(last),
            }
        }
    }

    /// Forgets the failed attempts at this address, so that the next caller dials at once.
    pub fn end_backoff(&self, addr: &str) {
        let mut slots = self.shared.slots.lock();
        slots.by_key.retain(|(of, ..), slot| of != addr || !matches!(slot.state, State::Failed { .. }));
    }

    /// There is news of a node at this address, such as its start. A dial from the node's absence would hang for seconds, so
    /// each dial is repeated.
    pub(crate) fn repeat_dials(&self, addr: &str) {
        let slots = self.shared.slots.lock();
        for (_, slot) in slots.by_key.iter().filter(|((of, ..), _)| of == addr) {
            if let State::Dialing { repeat, .. } = &slot.state {
                repeat.notify_one();
            }
        }
    }

    /// Makes the next caller dial this address again. A connection stays open for the callers that hold it.
    pub fn forget_connections(&self, addr: &str) {
        let mut slots = self.shared.slots.lock();
        slots.by_key.retain(|(of, ..), slot| of != addr || !matches!(slot.state, State::Connected(_)));
    }

    /// Closes all connections, also those in use, and cancels all attempts. New ones may be made.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes the connections at once, without sending what is queued.
    pub fn close_all(&self) -> Boxed<'_, ()> {
        runtime::boxed(async move {
            let slots = std::mem::take(&mut self.shared.slots.lock().by_key);
            let closing = slots.into_iter().filter_map(|(_, slot)| match slot.state {
                State::Connected(connection) => Some(connection),
                State::Dialing { .. } | State::Failed { .. } => None,
            });
            let closed = join_all(closing.map(|connection| async move { connection.close().await }));
            // The writers have a deadline of their own, but the application may block their runtime.
            runtime::within(2 * self.shared.config.close_timeout, closed).await;
        })
    }

    /// Looks at the slot, and starts to dial if there is no connection or attempt.
    fn step(&self, key: Key) -> Step {
        let (addr, lane, _) = &key;
        let mut slots = self.shared.slots.lock();
        slots.sweep(runtime::now());
        if simulation::has(Mutation::AddressesTakenForNodes)
            && let Some(error) = slots.failure_of_other_node(&key)
        {
            return Step::Done(Err(error));
        }
        if let Some(connection) = slots.connection_for(&key, &self.shared.config) {
            return Step::Done(Ok(connection));
        }

        let mut failures = 0;
        if let Some(slot) = slots.by_key.get_mut(&key) {
            slot.is_used = true;
            failures = slot.failures;
            match &slot.state {
                // An attempt ends without an outcome if its runtime does.
                State::Dialing { outcome, .. } if outcome.has_changed().is_ok() => {
                    return Step::Wait(outcome.clone());
                }
                State::Failed { until, last } if *until > runtime::now() => {
                    return Step::Done(Err(backing_off(addr, *until, last)));
                }
                State::Connected(_) | State::Dialing { .. } | State::Failed { .. } => {}
            }
        }

        slots.forget_unwanted(runtime::now(), self.shared.config.backoff_max);
        slots.last_attempt += 1;
        let attempt = slots.last_attempt;
        let (sender, outcome) = watch::channel(None);
        let repeat = Arc::new(Notify::new());
        let dialing = dial(Arc::clone(&self.shared), key.clone(), attempt, Arc::clone(&repeat), sender);
        let task = self
            .shared
            .config
            .runtimes
            .own
            .spawn_owned(dialing.instrument(logging::debug_span!("dial", addr, %lane)));
        let state = State::Dialing { attempt, outcome: outcome.clone(), repeat, _task: task };
        slots.by_key.insert(key, Slot { state, failures, is_used: true });
        Step::Wait(outcome)
    }
}

impl Slots {
    /// The slot's own connection, so that requests keep their order. Otherwise the slot adopts a connection that another
    /// caller has made to the same node, unless callers wait for its own dial.
    fn connection_for(&mut self, key: &Key, config: &TransportConfig) -> Option<Connection> {
        let (addr, lane, _) = key;
        let usable = |slot: &Slot| match &slot.state {
            State::Connected(connection) if is_usable(connection, key, config) => Some(connection.clone()),
            _ => None,
        };
        if let Some(slot) = self.by_key.get_mut(key) {
            slot.is_used = true;
            if matches!(slot.state, State::Dialing { .. }) {
                return None;
            }
            if let Some(own) = usable(slot) {
                return Some(own);
            }
        }

        let mut siblings = self.by_key.iter().filter(|((at, on, _), _)| at == addr && on == lane);
        let adopted = siblings.find_map(|(_, slot)| usable(slot))?;
        let slot = Slot { state: State::Connected(adopted.clone()), failures: 0, is_used: true };
        self.by_key.insert(key.clone(), slot);
        Some(adopted)
    }

    /// The last failure of another node at the key's address.
    fn failure_of_other_node(&self, (addr, lane, wanted): &Key) -> Option<ConnectError> {
        self.by_key.iter().find_map(|((at, on, other), slot)| match &slot.state {
            State::Failed { until, last } if at == addr && on == lane && other != wanted => {
                Some(backing_off(addr, *until, last))
            }
            _ => None,
        })
    }

    /// A connection stays open for a caller that holds it.
    fn sweep(&mut self, now: Instant) {
        if self.sweep_at.is_some_and(|at| now < at) {
            return;
        }
        self.sweep_at = Some(now + IDLE);
        self.by_key.retain(|(_, lane, _), slot| {
            slot.is_used || !matches!(lane, Lane::Calls | Lane::Bulk | Lane::Probes)
        });
        self.by_key.iter_mut().for_each(|(_, slot)| slot.is_used = false);
    }

    /// Drops closed connections, and addresses that were not dialed again soon after their pause: those of nodes
    /// that are gone. A live peer is dialed again soon after its pause ends.
    fn forget_unwanted(&mut self, now: Instant, unwanted_after: Duration) {
        self.by_key.retain(|_, slot| match &slot.state {
            State::Dialing { .. } => true,
            State::Connected(connection) => !connection.is_closed(),
            State::Failed { until, .. } => now.saturating_duration_since(*until) <= unwanted_after,
        });
    }
}

impl Shared {
    /// Half to all of a pause that doubles with each failure, so that nodes do not retry at the same moment.
    fn pause(&self, failures: u32) -> Duration {
        let doublings = failures.saturating_sub(1).min(16);
        let longest = (self.config.backoff_initial * 2u32.pow(doublings)).min(self.config.backoff_max);
        longest.mul_f64(0.5 + runtime::random_fraction() / 2.0)
    }

    /// Notes how an attempt ended, unless it was cancelled.
    fn finish_dial(&self, key: &Key, attempt: u64, outcome: &Outcome) {
        let mut slots = self.slots.lock();
        let Some(slot) = slots.by_key.get_mut(key) else {
            return;
        };
        if !matches!(&slot.state, State::Dialing { attempt: current, .. } if *current == attempt) {
            return;
        }
        match outcome {
            Ok(connection) => {
                *slot = Slot { state: State::Connected(connection.clone()), failures: 0, is_used: true }
            }
            Err(error) => {
                let failures = slot.failures.saturating_add(1);
                let until = runtime::now() + self.pause(failures);
                *slot = Slot { state: State::Failed { until, last: error.clone() }, failures, is_used: true };
            }
        }
    }
}

/// One attempt. `finish_dial` drops the slot's handle of this task, which aborts it at its next await: none may follow.
async fn dial(
    shared: Arc<Shared>,
    key: Key,
    attempt: u64,
    repeat: Arc<Notify>,
    sender: watch::Sender<Option<Outcome>>,
) {
    let (addr, lane, wanted) = &key;
    let open = || Connection::open(addr, (shared.greeting)(*lane, wanted.id()), &shared.config);
    let repeat_is_due = || async {
        runtime::sleep(UNANSWERED_AFTER).await;
        repeat.notified().await;
    };

    // A node that restarts twice may be absent for a repeated dial too.
    let repeated = async {
        repeat_is_due().await;
        loop {
            tokio::select! {
                // A dropped dial only closes its socket.
                biased;
                Ok(connection) = open() => return connection,
                () = repeat_is_due() => {}
            }
        }
    };
    let opened = tokio::select! {
        // As above.
        biased;
        opened = open() => opened,
        connection = repeated => Ok(connection),
    };

    let outcome = opened.and_then(|made| wanted.check(made));
    (shared.observer)(addr, wanted, outcome.as_ref().map(|_| ()));
    shared.finish_dial(&key, attempt, &outcome);
    sender.send_replace(Some(outcome));
}

fn is_usable(connection: &Connection, (addr, lane, wanted): &Key, config: &TransportConfig) -> bool {
    let peer = connection.peer();
    // An outdated name may have led to another node than the member that advertises the name.
    let is_astray =
        || *wanted == Wanted::Any && peer.advertise != *addr && config.sightings.of(addr).is_some();

    let holds = connection.detour().get().is_none_or(|detour| detour.holds(addr, *lane, config));

    !connection.is_closed() && wanted.is(peer) && holds && !is_astray()
}

fn backing_off(addr: &str, until: Instant, last: &ConnectError) -> ConnectError {
    let retry_in = until.saturating_duration_since(runtime::now());
    ConnectError::BackingOff { addr: addr.to_owned(), retry_in, last: Box::new(last.clone()) }
}
