//! Clients of the simulated cluster: each runs one random operation after the other through its node.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tabularaft::{Node, WriteError};

use super::client_log::{Caller, ClientLog, Reply, What};
use super::execute::{ACCOUNTS, Lease, Word, perform, table};
use super::polled::polled;
use super::random::Random;
use super::remote;
use crate::tables::{DiscWord, RamWord};

/// Few words and counters, so that clients conflict.
pub(super) const KEYS: u64 = 3;

/// What all clients of a run share.
#[derive(Clone)]
pub(super) struct Clients {
    pub(super) ledger: ClientLog,
    pub(super) stop: Arc<AtomicBool>,
    /// Set while the cluster heals, and beside an operator: the clients then send few and small requests.
    pub(super) calm: Arc<AtomicBool>,
    /// Set while the clients write only what needs no fsync.
    pub(super) ram_only: Arc<AtomicBool>,
    /// The next number of a value, element or client, unique within the run.
    next: Arc<AtomicU64>,
    /// Whether they run almost only transactions, so that there are hardly any entries and retries of other kinds.
    mostly_transact: bool,
}

/// One client.
pub(super) struct Client {
    pub(super) clients: Clients,
    pub(super) node: Node,
    caller: Caller,
    random: Random,
    /// Present if it uses remote tables.
    remote: Option<tabularaft::remote::Client>,
    number: u64,
    pause_most_ms: u64,
    /// The table and the element of the last addition, if that addition was to a bag and has an unknown outcome.
    given_up: Option<(&'static str, u64)>,
}

/// The longest pause of a busy client between two operations.
pub(super) const BUSY_MS: u64 = 60;
/// The same for an idle client, which is still active when all busy ones wait for an answer that does not arrive.
pub(super) const IDLE_MS: u64 = 3_000;
/// One in this many operations is on large records.
const LARGE_ONE_IN: u64 = 60;
/// One in this many operations is dropped by its caller, unless it ends within a few polls or milliseconds.
const DROPPED_ONE_IN: u64 = 10;
/// While the cluster heals, the longest pause of every client is at least this long.
const CALM_MS: u64 = 800;

impl Clients {
    pub(super) fn new(ledger: ClientLog, mostly_transact: bool) -> Self {
        let next = Arc::new(AtomicU64::new(1));
        Self {
            ledger,
            stop: Arc::default(),
            calm: Arc::default(),
            ram_only: Arc::default(),
            next,
            mostly_transact,
        }
    }

    pub(super) fn next(&self) -> u64 {
        self.next.fetch_add(1, Ordering::Relaxed)
    }

    /// A client in the process of `node`, which runs until the clients are stopped or its process dies.
    pub(super) fn client(
        &self,
        node: Node,
        caller: Caller,
        remote: Option<tabularaft::remote::Client>,
        random: Random,
        pause_most_ms: u64,
    ) -> impl Future<Output = ()> + Send + 'static {
        let number = self.next();
        let remote = remote.or_else(|| number.is_multiple_of(5).then(|| node.client()));
        let client = Client {
            clients: self.clone(),
            node,
            caller,
            random,
            remote,
            number,
            pause_most_ms,
            given_up: None,
        };
        client.run()
    }
}

impl Client {
    async fn run(mut self) {
        while !self.clients.stop.load(Ordering::Relaxed) {
            if !self.act().await {
                self.go_on().await;
            }
            let is_calm = self.clients.calm.load(Ordering::Relaxed);
            let pause_most_ms = self.pause_most_ms.max(if is_calm { CALM_MS } else { 0 });
            tokio::time::sleep(Duration::from_millis(self.random.between(1, pause_most_ms))).await;
        }
    }

    /// After an unknown outcome, a caller at once cleans up, or writes again.
    async fn go_on(&mut self) {
        let table = if self.clients.ram_only.load(Ordering::Relaxed) { "ram_event" } else { "disc_event" };
        tokio::time::sleep(Duration::from_millis(1)).await;

        self.number = self.clients.next();
        let knows = match self.given_up.take().filter(|_| !self.random.once_in(3)) {
            Some((table, element)) => self.perform(table, "set", What::Undo(element)).await,
            None => self.add(table).await,
        };
        if !knows {
            self.number = self.clients.next();
        }
    }

    /// Runs one operation; false if the client does not know its outcome.
    async fn act(&mut self) -> bool {
        if self.clients.ram_only.load(Ordering::Relaxed) {
            return self.add("ram_event").await;
        }
        if self.random.once_in(LARGE_ONE_IN) && !self.clients.calm.load(Ordering::Relaxed) {
            if self.random.once_in(3) {
                self.count_at_once().await;
                return true;
            }
            return self.draft().await;
        }
        let transacts = self.clients.mostly_transact && !self.random.once_in(6);
        match if transacts { self.random.between(17, 24) } else { self.random.below(24) } {
            0..=2 => self.write("disc_word").await,
            3 | 4 => self.write("ram_word").await,
            5 => self.write("disc_only_word").await,
            6 => self.swap::<RamWord>("ram_word").await,
            7 => self.swap::<DiscWord>("disc_word").await,
            8 | 9 => self.at_key("disc_word", What::Read).await,
            10 => self.at_key("ram_word", What::Read).await,
            11 => self.at_key("disc_only_word", What::Read).await,
            12 => self.at_key("ram_count", What::Count).await,
            13 | 14 => self.at_key("disc_count", What::Count).await,
            15 => self.add("ram_event").await,
            16 => self.add("disc_event").await,
            19 | 20 if !transacts => self.take_lease().await,
            17..=20 => self.add("disc_ticket").await,
            _ => self.transfer().await,
        }
    }

    fn key(&mut self) -> String {
        format!("k{}", self.random.below(KEYS))
    }

    async fn perform(&mut self, table: &'static str, key: &str, what: What) -> bool {
        if !self.random.once_in(DROPPED_ONE_IN) {
            return self.perform_as(self.number, table, key, what).await;
        }

        let polls = self.random.between(1, 8);
        let patience = Duration::from_millis(1 << self.random.below(10));
        let operation =
            self.clients.ledger.begin_as(Some(self.caller), self.number, table, key, what.clone());
        let reply = tokio::time::timeout(patience, polled(self.send(table, key, &what), polls)).await;
        self.end(operation, reply.ok().flatten().unwrap_or(Reply::Unknown))
    }

    pub(super) async fn perform_as(&self, number: u64, table: &'static str, key: &str, what: What) -> bool {
        let operation = self.clients.ledger.begin_as(Some(self.caller), number, table, key, what.clone());
        self.end(operation, self.send(table, key, &what).await)
    }

    async fn send(&self, table: &'static str, key: &str, what: &What) -> Reply {
        let reply = match &self.remote {
            Some(client) => Box::pin(remote::perform(client, table, key, what)).await,
            None => Box::pin(perform(&self.node, table, key, what)).await,
        };
        reply.unwrap_or_else(|| Reply::No(format!("there is no table {table}")))
    }

    fn end(&self, operation: usize, reply: Reply) -> bool {
        let knows = reply != Reply::Unknown;
        self.clients.ledger.end(operation, reply);
        knows
    }

    async fn at_key(&mut self, table: &'static str, what: What) -> bool {
        let key = self.key();
        self.perform(table, &key, what).await
    }

    async fn write(&mut self, table: &'static str) -> bool {
        let what = What::Write(self.clients.next());
        self.at_key(table, what).await
    }

    async fn swap<W: Word>(&mut self, name: &'static str) -> bool {
        let (key, value) = (self.key(), self.clients.next());
        let found = match &self.remote {
            Some(client) => remote::versioned::<W>(client, &key).await,
            None => table::<W>(&self.node).and_then(|table| table.get_versioned(&key).ok()),
        };

        let Some(found) = found else { return true };
        let expected = found.map_or(0, |found| found.version);
        self.perform(name, &key, What::Swap { expected, value }).await
    }

    async fn add(&mut self, table: &'static str) -> bool {
        let element = self.clients.next();
        let knows = self.perform(table, "set", What::Add(element)).await;
        self.given_up = (!knows && table != "disc_ticket").then_some((table, element));
        knows
    }

    /// The watchdog checks the lease on all nodes, whatever the outcome of the write.
    async fn take_lease(&mut self) -> bool {
        let Some(table) = table::<Lease>(&self.node) else { return true };
        let lease = Lease { number: self.clients.next(), began_us: self.clients.ledger.now_us() };
        !matches!(table.insert(&lease).await, Err(WriteError::Unknown { .. }))
    }

    async fn transfer(&mut self) -> bool {
        let from = self.random.below(ACCOUNTS);
        let to = (from + self.random.between(1, ACCOUNTS - 1)) % ACCOUNTS;
        let amount = self.random.between(1, 20);
        self.perform("disc_account", "bank", What::Transfer { from, to, amount }).await
    }
}
