//! The callers of sharded tables, and what their answers must agree with. The ledger knows nothing of slots or moves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft::{Record, Sum, TransactionError, WriteError};
use tabularaft_shards::{ShardedTable, Shards};

use crate::sim::random::Random;

pub(super) const OWNERS: u64 = 12;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "counter", copy = "disc")]
pub(super) struct Counter {
    #[key]
    pub(super) owner: u64,
    pub(super) value: u64,
}

/// Each is inserted once, and deleted at most once.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "mark", kind = "bag", copy = "disc-only")]
pub(super) struct Mark {
    #[key]
    owner: u64,
    #[index]
    number: u64,
}

impl Mark {
    fn new(number: u64) -> Self {
        Self { owner: number % OWNERS, number }
    }
}

/// A counter is linearizable if no two additions return the same sum, and each answer lies between the highest one before its
/// request and the number of additions that may have happened.
#[derive(Default)]
struct Counted {
    highest: u64,
    possible: u64,
    sums: BTreeSet<u64>,
}

#[derive(Default)]
pub(super) struct Ledger {
    counters: BTreeMap<u64, Counted>,
    marks: u64,
    /// The marks that are certainly there, and those that are certainly not.
    present: BTreeSet<u64>,
    absent: BTreeSet<u64>,
    pub(super) answers: u64,
    pub(super) violation: Option<String>,
}

pub(super) struct Caller {
    counters: ShardedTable<Counter>,
    marks: ShardedTable<Mark>,
    ledger: Arc<Mutex<Ledger>>,
}

impl Caller {
    pub(super) async fn new(shards: &Shards, ledger: Arc<Mutex<Ledger>>) -> Result<Self, tabularaft::Error> {
        Ok(Self {
            counters: shards.table().await?.linearizable(),
            marks: shards.table().await?.linearizable(),
            ledger,
        })
    }

    /// The longer its pauses, the staler its map.
    pub(super) async fn run(self, mut random: Random, pause_ms: u64) {
        loop {
            let owner = random.below(OWNERS);
            match random.below(16) {
                0..=6 => self.add(owner, random.once_in(3)).await,
                7..=10 => drop(self.read(owner).await),
                11 => self.insert(Duration::MAX).await,
                12 => self.insert(Duration::from_millis(1 << random.below(12))).await,
                13 | 14 => self.delete(random.below(8) as usize + 8).await,
                _ => drop(self.scan(random.once_in(2)).await),
            }
            tokio::time::sleep(Duration::from_millis(random.between(1, pause_ms))).await;
        }
    }

    fn counted<T>(&self, owner: u64, with: impl FnOnce(&mut Counted) -> T) -> T {
        with(self.ledger.lock().counters.entry(owner).or_default())
    }

    fn require(&self, holds: bool, otherwise: impl FnOnce() -> String) {
        let mut ledger = self.ledger.lock();
        ledger.answers += 1;
        if !holds {
            ledger.violation.get_or_insert_with(otherwise);
        }
    }

    fn saw(&self, owner: u64, least: u64, value: u64) {
        let most = self.counted(owner, |it| {
            it.highest = it.highest.max(value);
            it.possible
        });
        self.require((least..=most).contains(&value), || {
            format!("counter {owner} is {value}, and must be {least} to {most}")
        });
    }

    async fn add(&self, owner: u64, transacts: bool) {
        let before = self.counted(owner, |it| {
            it.possible += 1;
            it.highest
        });
        let sum = match transacts {
            true => {
                self.counters.modify(owner, |it| it.value += 1).await.map(|it| it.map_or(0, |it| it.value))
            }
            false => {
                let sum = self
                    .counters
                    .update(owner, Counter::fields().value.plus(1), Some(&Counter { owner, value: 0 }))
                    .await;
                sum.map(|sum| if let Sum::Unsigned(sum) = sum { sum } else { 0 })
                    .map_err(TransactionError::Write)
            }
        };
        match sum {
            Ok(sum) => {
                self.saw(owner, before + 1, sum);
                self.require(self.counted(owner, |it| it.sums.insert(sum)), || {
                    format!("counter {owner} became {sum} twice")
                });
            }
            Err(TransactionError::Write(WriteError::Unknown { .. })) => {}
            Err(_) => self.counted(owner, |it| it.possible -= 1),
        }
    }

    pub(super) async fn read(&self, owner: u64) -> Result<(), tabularaft::Error> {
        let before = self.counted(owner, |it| it.highest);
        let found = self.counters.get(owner).await?;
        self.require(found.is_some(), || format!("counter {owner} is missing"));
        self.saw(owner, before, found.map_or(0, |it| it.value));
        Ok(())
    }

    /// The caller drops the call after `patience`.
    async fn insert(&self, patience: Duration) {
        let number = {
            let mut ledger = self.ledger.lock();
            ledger.marks += 1;
            ledger.marks
        };
        let mark = Mark::new(number);
        match tokio::time::timeout(patience, self.marks.insert(&mark)).await {
            Ok(Ok(_)) => self.ledger.lock().present.insert(number),
            // The insertion must not follow an acknowledged deletion.
            Ok(Err(WriteError::Unknown { .. })) | Err(_) => {
                self.marks.delete_object(&mark).await.is_ok() && self.ledger.lock().absent.insert(number)
            }
            Ok(Err(_)) => self.ledger.lock().absent.insert(number),
        };
    }

    async fn delete(&self, place: usize) {
        let Some(number) = self.ledger.lock().present.iter().nth(place).copied() else { return };
        self.ledger.lock().present.remove(&number);
        if let Ok(was_there) = self.marks.delete_object(&Mark::new(number)).await {
            self.require(was_there, || format!("mark {number} was lost"));
            self.ledger.lock().absent.insert(number);
        }
    }

    pub(super) async fn scan(&self, by_index: bool) -> Result<(), tabularaft::Error> {
        let present = self.ledger.lock().present.clone();
        let absent = self.ledger.lock().absent.clone();
        let by_key = self.marks.query();
        let by_number = self.marks.by(Mark::indexes().number).scan();
        let scan = if by_index { &by_number } else { &by_key };
        let mut page = scan.page(None, 7).await?;
        let mut found = page.records;
        while let Some(next) = page.next {
            page = scan.page(Some(&next), 7).await?;
            found.extend(page.records);
        }
        let numbers: BTreeSet<u64> = found.iter().map(|mark| mark.number).collect();
        let missed = &(&present & &self.ledger.lock().present) - &numbers;
        let is_in_order = found.is_sorted_by_key(|mark| if by_index { mark.number } else { mark.owner });
        self.require(is_in_order && numbers.len() == found.len(), || {
            "a scan is out of order, or has a mark twice".to_owned()
        });
        self.require(missed.is_empty(), || format!("a scan has missed the marks {missed:?}"));
        self.require(numbers.is_disjoint(&absent), || {
            format!("the marks {:?} have returned", &numbers & &absent)
        });
        Ok(())
    }
}
