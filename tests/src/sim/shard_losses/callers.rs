//! The writers of the sharded tables. Each enters a write in the ledger before it sends the write.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;
use tabularaft::{Error, Node, Record, WriteError};
use tabularaft_shards::{ShardError, ShardedTable, Shards};

use super::ledger::{Ledger, OWNERS, Place, Table};
use super::records::{Item, Mark, Session};
use crate::sim::clock::Clock;
use crate::sim::discovering::trials::Figures;
use crate::sim::random::Random;

const TIMEOUT: Duration = Duration::from_millis(300);
/// How many keys an owner has in each set.
const NUMBERS: u64 = 3;
/// How long after its write a session with an end of its own ends.
const END_MS: u64 = 300;

/// What outlives all clusters.
#[derive(Default)]
pub(super) struct Outside {
    pub(super) ledger: Ledger,
    pub(super) is_writing: bool,
    pub(super) unix_ms: u64,
    pub(super) home_seeds: Vec<String>,
    /// How many clusters have been the home.
    pub(super) homes: u64,
    pub(super) has_sessions: bool,
    /// The marks that no caller has deleted yet.
    pub(super) marks: Vec<Place>,
    /// Whether a full volume has refused a write.
    pub(super) has_met_full_volume: bool,
    pub(super) counts: Figures,
}

impl Outside {
    pub(super) fn count(&mut self, what: &'static str, times: u64) {
        *self.counts.entry(what).or_default() += times;
    }

    /// Enters an insert in the ledger, and returns its stamp and its place. In the bag, the stamp is the number.
    pub(super) fn announce_insert(
        &mut self,
        table: Table,
        owner: u64,
        number: u64,
        now_ms: u64,
    ) -> (u64, Place) {
        let stamp = self.ledger.next_request();
        let place = Place { table, owner, number: if table == Table::Mark { stamp } else { number } };
        self.ledger.send(stamp, place, Some(stamp), now_ms);
        if table == Table::Mark {
            self.marks.push(place);
        }
        (stamp, place)
    }
}

pub(super) async fn open(node: Node, seeds: Vec<String>, timeout: Duration) -> Result<Shards, ShardError> {
    Shards::open(&node.client().beside(&seeds, None)?.with_timeout(timeout)).await
}

/// A caller's handles, with all that they remember about shards and slots.
struct Handles {
    /// The value of [`Outside::homes`] when the handles were opened.
    home: u64,
    shards: Shards,
    items: Option<ShardedTable<Item>>,
    marks: Option<ShardedTable<Mark>>,
    sessions: Option<ShardedTable<Session>>,
}

pub(super) struct Caller {
    pub(super) outside: Arc<Mutex<Outside>>,
    pub(super) clock: Clock,
    pub(super) random: Random,
    /// The longer its pauses, the staler its routes.
    pub(super) pause_ms_max: u64,
}

impl Caller {
    /// A caller keeps using a lost home's shards until a write fails.
    pub(super) async fn run(mut self, node: Node) {
        let mut kept: Option<Handles> = None;
        loop {
            tokio::time::sleep(Duration::from_millis(self.random.between(5, self.pause_ms_max))).await;
            let Some(handles) = &mut kept else {
                kept = self.connect(&node).await;
                continue;
            };
            let has_failed = self.write(handles).await.is_err();
            if has_failed && handles.home != self.outside.lock().homes {
                kept = None;
            }
        }
    }

    async fn connect(&self, node: &Node) -> Option<Handles> {
        let home = self.outside.lock().homes;
        let seeds = self.outside.lock().home_seeds.clone();
        let shards = open(node.clone(), seeds, TIMEOUT).await.ok()?;
        Some(Handles { home, shards, items: None, marks: None, sessions: None })
    }

    async fn write(&mut self, handles: &mut Handles) -> Result<(), Error> {
        let has_sessions = self.outside.lock().has_sessions;
        match self.random.below(3) {
            0 => self.write_item(opened(&handles.shards, &mut handles.items).await?).await,
            1 if has_sessions => {
                self.write_session(opened(&handles.shards, &mut handles.sessions).await?).await
            }
            _ => self.write_mark(opened(&handles.shards, &mut handles.marks).await?).await,
        }
    }

    async fn write_item(&mut self, items: &ShardedTable<Item>) -> Result<(), Error> {
        let Some((stamp, Place { owner, number, .. }, deletes)) = self.announce(Table::Item) else {
            return Ok(());
        };
        let outcome = if deletes {
            items.delete((owner, number)).await.map(drop)
        } else {
            items.insert(&Item { owner, number, stamp }).await.map(drop)
        };
        self.note_outcome(stamp, outcome)
    }

    async fn write_mark(&mut self, marks: &ShardedTable<Mark>) -> Result<(), Error> {
        let Some((stamp, Place { owner, number, .. }, deletes)) = self.announce(Table::Mark) else {
            return Ok(());
        };
        let mark = Mark { owner, number };
        let outcome = if deletes {
            marks.delete_object(&mark).await.map(drop)
        } else {
            marks.insert(&mark).await.map(drop)
        };
        self.note_outcome(stamp, outcome)
    }

    async fn write_session(&mut self, sessions: &ShardedTable<Session>) -> Result<(), Error> {
        let Some((stamp, place, deletes)) = self.announce(Table::Session) else { return Ok(()) };
        let Place { owner, number, .. } = place;
        if deletes {
            let outcome = sessions.delete((owner, number)).await.map(drop);
            return self.note_outcome(stamp, outcome);
        }

        let end_ms = (number == 0).then_some(self.outside.lock().unix_ms + END_MS);
        if let Some(end_ms) = end_ms {
            self.outside.lock().ledger.note_end(place, end_ms);
        }
        let ends = end_ms.map(|end_ms| UNIX_EPOCH + Duration::from_millis(end_ms));
        let outcome = sessions.insert(&Session { owner, number, stamp, ends }).await.map(drop);
        self.note_outcome(stamp, outcome)
    }

    /// Chooses a write. Returns its number, its place and whether it deletes; `None` during an audit.
    fn announce(&mut self, table: Table) -> Option<(u64, Place, bool)> {
        let mut outside = self.outside.lock();
        if !outside.is_writing {
            return None;
        }

        let now_ms = self.clock.now_ms();
        let mut place = Place { table, owner: self.random.below(OWNERS), number: self.random.below(NUMBERS) };
        if !self.random.once_in(3) {
            let (stamp, place) = outside.announce_insert(table, place.owner, place.number, now_ms);
            return Some((stamp, place, false));
        }

        if table == Table::Mark && !outside.marks.is_empty() {
            let chosen = self.random.below(outside.marks.len() as u64) as usize;
            place = outside.marks.swap_remove(chosen);
        }
        let request = outside.ledger.next_request();
        outside.ledger.send(request, place, None, now_ms);
        Some((request, place, true))
    }

    fn note_outcome(&self, request: u64, outcome: Result<(), WriteError>) -> Result<(), Error> {
        let mut outside = self.outside.lock();
        let Err(error) = outcome else {
            outside.ledger.acknowledge(request, self.clock.now_ms());
            outside.count("acknowledged writes", 1);
            return Ok(());
        };

        outside.has_met_full_volume |= matches!(&error, WriteError::Rejected(why) if why.is_disk_full());
        let error = Error::from(error);
        if error.may_have_happened() {
            outside.ledger.leave_unknown(request);
        } else {
            outside.ledger.reject(request);
        }
        Err(error)
    }
}

async fn opened<'a, R: Record>(
    shards: &Shards,
    kept: &'a mut Option<ShardedTable<R>>,
) -> Result<&'a ShardedTable<R>, ShardError> {
    let table = match kept.take() {
        Some(table) => table,
        None => shards.table().await?,
    };
    Ok(kept.insert(table))
}
