//! What each node does all the time: it competes for names and a lock, calls, serves, and may run the singleton.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_bytes::ByteBuf;
use tabularaft::calls::Proxy;
use tabularaft::internal::system_tables::ServiceRecord;
use tabularaft::locks::{FencingToken, LockGuard};
use tabularaft::services::{Method, Offer, Service};
use tabularaft::singletons::SingletonContext;
use tabularaft::{ChangeKind, Node, Rejection, WriteError};
use tabularaft_testing::sim::random::Random;

use super::history::{Event, GROUP, LOCK, Outcome, Recorder, SINGLETON};
use crate::tables::DiscWord;

/// On each of the three nodes.
const CONTENDERS: usize = 10;
/// How many requests a caller has in flight.
const BURST: u64 = 4;
/// A request of this size is sent in parts.
const LARGE_BYTES: usize = 300_000;
/// A unique name that its holder keeps, and one that it soon gives up.
const KEPT: &str = "kept";
const MOVING: &str = "moving";

/// The caller, the number of its request, and padding.
type Request = (String, u64, ByteBuf);
const ONCE: Method<Request, u64> = Method::new("once");
const IDEMPOTENT: Method<Request, u64> = Method::new("idempotent").idempotent();

pub(super) type Failure = Box<dyn std::error::Error + Send + Sync>;

#[derive(Clone)]
pub(super) struct Workload {
    pub(super) node: Node,
    pub(super) history: Recorder,
}

pub(super) async fn pause(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

impl Workload {
    /// Its tasks end with the process.
    pub(super) fn start(&self, seed: u64) -> Result<(), Failure> {
        let random = |task: String| Random::new(seed, &format!("{} {task}", self.history.process));
        let service = self.service();
        for name in [GROUP, KEPT, MOVING] {
            tokio::spawn(self.clone().register(name, service.clone(), random(format!("name {name}"))));
        }
        for name in [GROUP, MOVING, SINGLETON] {
            tokio::spawn(self.clone().call(name, random(format!("caller {name}"))));
        }
        for number in 0..CONTENDERS {
            tokio::spawn(self.clone().contend(random(format!("contender {number}"))));
        }
        tokio::spawn(self.clone().watch_names());
        self.start_singleton(200)
    }

    /// Its handlers keep the ledger of what ran, and are slow enough for faults to hit calls in flight.
    fn service(&self) -> Service {
        let handler = |idempotent| {
            let history = self.history.clone();
            move |(caller, number, _): Request, _| {
                history.record(&caller, Event::Run { number, idempotent });
                async move {
                    pause(number % 7 * 60).await;
                    Ok(number)
                }
            }
        };
        Service::builder().on(ONCE, handler(false)).on(IDEMPOTENT, handler(true)).build()
    }

    async fn register(self, name: &'static str, service: Service, mut random: Random) {
        let offer = if name == GROUP { Offer::group(name) } else { Offer::unique(name) };
        loop {
            if let Ok(registration) = self.node.serve(offer.clone(), service.clone()).await {
                self.history.record(name, Event::Register { node: self.node.name().to_string() });
                let keep =
                    if name == MOVING { Duration::from_millis(random.below(1_000)) } else { Duration::MAX };
                let lost = tokio::time::timeout(keep, registration.lost()).await;
                self.history
                    .record(name, if matches!(lost, Ok(Some(_))) { Event::Lost } else { Event::Unregister });
            }
            pause(random.between(1, 800)).await;
        }
    }

    async fn watch_names(self) {
        let mut holders = BTreeMap::new();
        loop {
            self.follow_names(&mut holders).await;
            pause(50).await;
        }
    }

    /// Records the holders at each log index at which they change. Returns when it needs a new view.
    async fn follow_names(&self, holders: &mut BTreeMap<String, BTreeSet<String>>) -> Option<()> {
        let (records, mut changes) = self.node.table::<ServiceRecord>().ok()?.subscribe().ok()?;
        holders.values_mut().for_each(BTreeSet::clear);
        for record in records {
            let record = record.ok()?;
            holders.entry(record.name).or_default().insert(record.node.to_string());
        }
        let (mut index, mut more) = (changes.position().index().0, false);
        let mut changed: BTreeSet<String> = holders.keys().cloned().collect();
        loop {
            while !more && let Some(name) = changed.pop_first() {
                self.history.record(&name, Event::Holders { index, nodes: holders.get(&name)?.clone() });
            }
            let change = changes.next().await.ok()??;
            let record = change.new.or(change.old)?;
            let (nodes, node) = (holders.entry(record.name.clone()).or_default(), record.node.to_string());
            if change.kind == ChangeKind::Put {
                nodes.insert(node)
            } else {
                nodes.remove(&node)
            };
            changed.insert(record.name);
            (index, more) = (change.index.0, change.more);
        }
    }

    async fn call(self, name: &'static str, mut random: Random) {
        let proxy = self.node.proxy(name).timeout(Duration::from_secs(2));
        let caller = format!("{}>{name}", self.history.process);
        for first in (0..).step_by(BURST as usize) {
            let (below, message) = (first + BURST, first + random.below(BURST));
            let burst = (first..below).map(|number| {
                let padding = ByteBuf::from(vec![0; if random.once_in(40) { LARGE_BYTES } else { 10 }]);
                let method = if random.once_in(2) && number != message { IDEMPOTENT } else { ONCE };
                self.request(&proxy, method, (caller.clone(), number, padding), number == message)
            });
            futures::future::join_all(burst).await;
            self.history.record(&caller, Event::Repeated { below, count: proxy.repeated() });
            pause(random.between(1, 100)).await;
        }
    }

    async fn request(&self, proxy: &Proxy, method: Method<Request, u64>, request: Request, is_message: bool) {
        let (number, dropped) = (request.1, proxy.dropped());
        let outcome = if !is_message {
            match proxy.call(method, &request).await {
                Ok(reply) => {
                    assert_eq!(reply, number, "the reply is that of another call");
                    Outcome::Ok
                }
                Err(error) if error.may_have_run() => Outcome::Info,
                Err(_) => Outcome::Fail,
            }
        } else if proxy.send(method, &request).await.is_ok() {
            proxy.flush().await;
            if proxy.dropped() == dropped { Outcome::Ok } else { Outcome::Info }
        } else {
            Outcome::Fail
        };
        self.history.record(&request.0, Event::Call { number, r#type: outcome });
    }

    /// Some contenders give up early, and some write once more after their release.
    async fn contend(self, mut random: Random) {
        loop {
            let timeout_ms = if random.once_in(8) { random.below(2_000) } else { 60_000 };
            if let Ok(guard) = self.acquire(Duration::from_millis(timeout_ms)).await
                && self.is_held(&guard)
            {
                pause(random.below(60)).await;
                let token = guard.token().clone();
                self.finish(guard).await;
                if random.once_in(8) {
                    self.write(LOCK, &token).await;
                }
            }
            pause(random.between(1, 50)).await;
        }
    }

    pub(super) async fn acquire(&self, timeout: Duration) -> Result<LockGuard, Failure> {
        let guard = self.node.lock(LOCK).acquire(timeout).await?;
        self.history.record(LOCK, Event::Grant { token: guard.token().number() });
        Ok(guard)
    }

    /// The time is taken first, so that a pause cannot make the line untrue.
    pub(super) fn is_held(&self, guard: &LockGuard) -> bool {
        let (time, is_held) = (self.history.now(), guard.is_held());
        if is_held {
            self.history.record_at(time, LOCK, Event::Held { token: guard.token().number() });
        }
        is_held
    }

    /// Writes to the file and to the store without a further look at the lock, and releases it.
    pub(super) async fn finish(&self, guard: LockGuard) {
        self.history.record(LOCK, Event::FileWrite { token: guard.token().number() });
        self.write(LOCK, guard.token()).await;
        self.is_held(&guard);
        guard.release().await;
    }

    async fn write(&self, key: &str, token: &FencingToken) {
        let Ok(table) = self.node.table::<DiscWord>() else { return };
        let (table, token) = (table.with_token(token), token.number());
        match table.insert(&DiscWord::new(key, token)).await {
            Ok(version) => self.history.record(key, Event::Write { token, version }),
            Err(WriteError::Rejected(Rejection::StaleToken { .. })) => {
                self.history.record(key, Event::Refused { token })
            }
            Err(_) => {}
        }
    }

    pub(super) fn start_singleton(&self, pause_ms: u64) -> Result<(), Failure> {
        let workload = self.clone();
        self.node
            .singleton(SINGLETON, move |context| workload.clone().run_singleton(context, pause_ms))?
            .keep();
        Ok(())
    }

    async fn run_singleton(self, context: SingletonContext, pause_ms: u64) -> Result<(), Failure> {
        let token = context.token().number();
        self.history.record(SINGLETON, Event::Grant { token });
        let write = async {
            let mut registration = None;
            loop {
                self.write(SINGLETON, context.token()).await;
                if registration.is_none() {
                    registration = context.serve(self.service()).await.ok();
                }
                pause(pause_ms).await;
            }
        };
        let report = async {
            loop {
                // The node checks the lease before it polls the task again.
                let time = self.history.now();
                tokio::task::yield_now().await;
                self.history.record_at(time, SINGLETON, Event::Held { token });
                pause(50).await;
            }
        };
        tokio::select! {
            // A write that is dropped is not recorded.
            biased;
            () = context.stopping() => {}
            () = write => {}
            () = report => {}
        }
        Ok(())
    }
}
