//! Nodes change between two versions of a record type, write with the one that they have, and contract the table to either.
//! Its records expire, unless they are renewed.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use tabularaft::internal::wire::TableChange;
use tabularaft::{NodeName, Record};

use super::records::Attempt;
use super::requests::{Arguments, change};
use super::session::{Session, is_refusal};

pub(super) const TABLE: &str = "disc_pass";
pub(super) const SKEW_MS: u64 = 3_600_000;
/// The model sees the clock only now and then.
const BLIND_MS: u64 = 100;
/// How long the leader may need to read the voters' clocks.
const CLOCK_READING_MS: u64 = 2_000;
/// How long a sound cluster may keep a record that has ended, if its clocks have just been set.
const LATE_MS: u64 = 7_000;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "disc_pass")]
struct OldPass {
    #[key]
    id: u64,
    #[expires]
    until: Option<SystemTime>,
    old_mark: Option<u64>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "disc_pass", version = 2, drops = "old_mark", copy = "disc-only")]
struct NewPass {
    #[key]
    id: u64,
    #[index]
    new_mark: Option<u64>,
    #[expires]
    #[serde(alias = "until")]
    ends: Option<SystemTime>,
}

/// What both versions have in common. Each has a mark of its own, which holds the id.
trait Pass: Record<Key = u64> {
    const VERSION: u32;
    fn new(id: u64, end: Option<SystemTime>) -> Self;
    fn parts(&self) -> (u64, Option<SystemTime>, Option<u64>);
}

impl Pass for OldPass {
    const VERSION: u32 = 1;

    fn new(id: u64, until: Option<SystemTime>) -> Self {
        Self { id, until, old_mark: Some(id) }
    }

    fn parts(&self) -> (u64, Option<SystemTime>, Option<u64>) {
        (self.id, self.until, self.old_mark)
    }
}

impl Pass for NewPass {
    const VERSION: u32 = 2;

    fn new(id: u64, ends: Option<SystemTime>) -> Self {
        Self { id, ends, new_mark: Some(id) }
    }

    fn parts(&self) -> (u64, Option<SystemTime>, Option<u64>) {
        (self.id, self.ends, self.new_mark)
    }
}

/// An acknowledged write. A later one of the same record takes its end away.
#[derive(Clone, Copy, Debug)]
struct Written {
    id: u64,
    version: u32,
    sent_ms: u64,
    ends_unix_ms: u64,
}

/// The model of the table.
#[derive(Default)]
pub(super) struct Passes {
    versions: BTreeMap<NodeName, u32>,
    written: Vec<Written>,
    /// By session: the version that a contraction keeps, and until when it may take effect.
    contractions: BTreeMap<u64, (u32, u64)>,
    exposed_ms: Option<u64>,
    unix_ms: u64,
    /// The latest time that a majority of the voters' clocks may have shown.
    latest_unix_ms: u64,
}

impl Passes {
    pub(super) fn note_time(&mut self, unix_ms: u64, may_be_wrong: bool) {
        // Limit: a clock that is set back during a reading counts with its former time
        // (expiry-rules.md, "The clock and the index of `#[expires]`").
        let is_set_back = unix_ms < self.unix_ms;
        let counted_ms = if is_set_back { self.unix_ms + CLOCK_READING_MS } else { unix_ms };

        self.unix_ms = unix_ms;
        self.latest_unix_ms =
            self.latest_unix_ms.max(counted_ms + BLIND_MS + if may_be_wrong { SKEW_MS } else { 0 });
    }

    pub(super) fn expose(&mut self, now_ms: u64) {
        self.exposed_ms = Some(now_ms);
    }

    /// `found` is the mark that a program of this version has read, if it has found the record.
    fn check(&self, written: &Written, version: u32, found: Option<Option<u64>>) -> Result<(), &'static str> {
        let is_dropped = |(kept, until_ms): &(u32, u64)| *kept != version && *until_ms >= written.sent_ms;
        let has_mark = written.version == version && !self.contractions.values().any(is_dropped);
        match found {
            _ if self.exposed_ms >= Some(written.sent_ms) => Ok(()),
            None if written.ends_unix_ms > self.latest_unix_ms => Err("is gone before its time"),
            Some(mark) if has_mark && mark != Some(written.id) => Err("has lost its mark"),
            _ => Ok(()),
        }
    }
}

fn time(unix_ms: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(unix_ms)
}

pub(super) async fn act(session: Session, mut any: Arguments) -> Attempt {
    session.require_cluster()?;
    let deployed = session.deployed();
    // All nodes drift towards one version for some seconds, so that contractions are accepted.
    let wanted = 1 + (session.clock.now_ms() / 3_000 % 2) as u32;
    match deployed.filter(|_| !any.random.once_in(3)) {
        None if wanted == 1 => session.deploy::<OldPass>().await,
        None => session.deploy::<NewPass>().await,
        Some(1) => session.use_passes::<OldPass>(&mut any).await,
        Some(_) => session.use_passes::<NewPass>(&mut any).await,
    }
}

impl Session {
    fn deployed(&self) -> Option<u32> {
        self.notes.lock().passes.versions.get(self.node.name()).copied()
    }

    async fn deploy<P: Pass>(&self) -> Attempt {
        self.node.create_table::<P>().await?;
        let before = self.notes.lock().passes.versions.insert(self.node.name().clone(), P::VERSION);
        self.count("record version deployed", u64::from(before == Some(P::VERSION - 1)));
        self.count("record version taken back", u64::from(before > Some(P::VERSION)));
        Ok(())
    }

    async fn use_passes<P: Pass>(&self, any: &mut Arguments) -> Attempt {
        let passes = self.node.table::<P>()?;
        let mut written = Written {
            id: self.number,
            version: P::VERSION,
            sent_ms: self.clock.now_ms(),
            ends_unix_ms: u64::MAX,
        };
        match any.random.below(30) {
            0 => return self.contract(P::VERSION).await,
            1..8 => return self.audit_passes::<P>().await.map(drop),
            8..16 => {
                let earlier =
                    self.notes.lock().passes.written.iter().nth_back(any.random.below(8) as usize).copied();
                written.id = earlier.ok_or("there is no record to renew")?.id;
                passes.insert_existing(&P::new(written.id, None)).await?;
            }
            _ => {
                written.ends_unix_ms =
                    self.notes.lock().passes.unix_ms + any.one_of(&[0, 300, 1_000, 3_000, 600_000]);
                passes.insert(&P::new(written.id, Some(time(written.ends_unix_ms)))).await?;
            }
        }
        self.require_cluster()?;
        self.notes.lock().passes.written.push(written);
        Ok(())
    }

    async fn contract(&self, version: u32) -> Attempt {
        self.notes.lock().passes.contractions.insert(self.number, (version, u64::MAX));
        let until_ms = match self.send(&change(TABLE.parse()?, TableChange::Contract(Some(version)))).await {
            Ok(_) => self.clock.now_ms(),
            Err(error) if is_refusal(&error) => 0,
            Err(_) => u64::MAX,
        };
        self.notes.lock().passes.contractions.insert(self.number, (version, until_ms));
        Ok(())
    }

    /// Compares the table with the model, and returns the earliest end of a record.
    async fn audit_passes<P: Pass>(&self) -> Attempt<Option<SystemTime>> {
        let acknowledged = self.notes.lock().passes.written.clone();
        let passes = self.node.table::<P>()?;
        passes.linearize().await?;
        // The stored records. A plain read would hide records by this node's clock, which may be wrong.
        let stored = passes.subscribe()?.0.map(|pass| pass.map(|pass| pass.parts()));
        let found = stored.collect::<Result<Vec<_>, _>>()?;
        self.require_cluster()?;
        tokio::time::sleep(Duration::from_millis(BLIND_MS)).await;
        for written in &acknowledged {
            let mark = found.iter().find(|(id, ..)| *id == written.id).map(|(.., mark)| *mark);
            self.count(
                if mark.is_some() {
                    "checked: record before its end"
                } else {
                    "checked: record that has expired"
                },
                1,
            );
            let checked = self.notes.lock().passes.check(written, P::VERSION, mark);
            if let Err(what) = checked {
                self.violate(&format!("{written:?} {what}"));
            }
        }
        Ok(found.iter().filter_map(|(_, end, _)| *end).min())
    }

    /// When the faults have ended, the new version can be deployed, and no record outlives its time.
    pub(super) async fn audit_passes_at_last(&self) -> Attempt {
        if self.deployed().is_none() {
            return Ok(());
        }
        self.deploy::<NewPass>().await?;
        let began_ms = self.clock.now_ms();
        let began = time(self.notes.lock().passes.unix_ms);
        while self.audit_passes::<NewPass>().await?.is_some_and(|end| end < began) {
            if self.clock.now_ms() > began_ms + LATE_MS {
                return Err("a record outlives its time".into());
            }
        }
        Ok(())
    }
}
