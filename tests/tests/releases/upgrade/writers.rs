//! Clients of both versions, which keep writing through each node whatever happens to it.

use std::collections::BTreeSet;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft_processes::{NodeProcess, poll};

use super::mixed::{released, todays};
use crate::samples::rows;

const PAUSE: Duration = Duration::from_millis(100);

static NEXT_KEY: AtomicU64 = AtomicU64::new(0);

/// The table of each write that was acknowledged, and its key.
pub(super) type Acknowledged = BTreeSet<(&'static str, u64)>;

/// They end when this is dropped.
pub(super) struct Writers {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    is_ending: AtomicBool,
    acknowledged: Mutex<Acknowledged>,
}

impl Writers {
    /// Each of the tables has only the field `id`.
    pub(super) fn start(nodes: &[NodeProcess], tables: &'static [&'static str]) -> Self {
        let shared = Arc::<Shared>::default();
        let threads = nodes.iter().map(|node| {
            let (shared, address) = (Arc::clone(&shared), node.address.clone());
            std::thread::spawn(move || shared.write(&address, tables))
        });
        Self { threads: threads.collect(), shared }
    }

    pub(super) fn acknowledged(&self) -> Acknowledged {
        self.shared.acknowledged.lock().clone()
    }

    pub(super) fn await_progress(&self) {
        let goal = self.acknowledged().len() + 10;
        poll("writes continue", || (self.acknowledged().len() >= goal).then_some(()).ok_or_else(String::new));
    }

    /// Completes the writes in flight.
    pub(super) fn stop(mut self) -> Acknowledged {
        self.shared.is_ending.store(true, Ordering::Relaxed);
        self.threads.drain(..).for_each(|thread| thread.join().unwrap());
        self.acknowledged()
    }
}

impl Drop for Writers {
    fn drop(&mut self) {
        self.shared.is_ending.store(true, Ordering::Relaxed);
    }
}

impl Shared {
    fn write(&self, address: &str, tables: &[&'static str]) {
        let programs = [released(), todays()];
        let turns = tables.iter().flat_map(|table| programs.iter().map(move |program| (*table, program)));
        for (table, program) in turns.cycle().take_while(|_| !self.is_ending.load(Ordering::Relaxed)) {
            let key = NEXT_KEY.fetch_add(1, Ordering::Relaxed);
            let mut put = Command::new(program);
            put.args(["put", table, &format!(r#"{{"id":{key}}}"#), "--node", address, "--timeout", "2"]);
            if put.output().unwrap().status.success() {
                self.acknowledged.lock().insert((table, key));
            }
            std::thread::sleep(PAUSE);
        }
    }
}

/// Each node has each of these writes, and all copies are equal.
pub(super) fn assert_none_lost(nodes: &[NodeProcess], acknowledged: &Acknowledged) {
    let tables: BTreeSet<&str> = acknowledged.iter().map(|(table, _)| *table).collect();
    assert!(!tables.is_empty(), "no write was acknowledged");
    for node in nodes {
        let mut lost = acknowledged.clone();
        for table in &tables {
            for record in rows(&node.done(&format!("dump {table} --read linearizable"))) {
                lost.remove(&(table, record["id"].as_u64().unwrap()));
            }
        }
        assert!(lost.is_empty(), "{} lacks {lost:?}", node.name);
    }
    nodes[0].until_done("verify");
}
