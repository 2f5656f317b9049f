//! Accepts only such changes of tables on disk as the next checkpoint has room for.

use parking_lot::Mutex;
use tabularaft_schema::__private::shard_tables::{CATALOG, DIRECTORY, HOLDING};
use tabularaft_schema::TableDef;
use tabularaft_store::{Effect, Store, View, Volume};

use super::rejection::{Rejection, not_applicable};

/// Each node keeps the entries of a request in memory until its next checkpoint. A long key is repeated in the entry of
/// each item of a list, so a small record may have very large entries.
const ENTRY_BYTES_MAX: u64 = 256 << 20;

/// What the leader knows of the volumes of the voters; see `membership/roster/full_volumes.rs`.
#[derive(Debug, Clone, Copy)]
pub struct VoterSpace {
    /// No majority has space for more records.
    pub is_nearly_full: bool,
    /// What a majority has free if the leader has nothing.
    pub free_bytes_min: u64,
    /// What a majority has free however much the leader has.
    pub free_bytes_max: u64,
}

pub(crate) type SharedVoterSpace = std::sync::Arc<Mutex<VoterSpace>>;

impl Default for VoterSpace {
    fn default() -> Self {
        Self { is_nearly_full: false, free_bytes_min: 0, free_bytes_max: u64::MAX }
    }
}

/// The space that a decider may give away.
pub(super) struct DiskSpace {
    /// Whether tables on disk take only deletions.
    pub(super) is_nearly_full: bool,
    volume: Volume,
    /// What the requests of this step may need.
    taken_bytes: u64,
}

impl DiskSpace {
    pub(super) const UNLIMITED: Self =
        Self { is_nearly_full: false, volume: Volume::UNLIMITED, taken_bytes: 0 };

    /// Follows the newest measurements. The leader's own is newer than the reports of the others.
    pub(super) fn follow(&mut self, voters: VoterSpace, store: &Store) {
        self.is_nearly_full = voters.is_nearly_full;
        self.volume = store.volume();
        self.volume.free_bytes = self.volume.free_bytes.max(voters.free_bytes_min).min(voters.free_bytes_max);
    }

    /// Begins another step if this one is used up. All that was decided must then be applied before the next decision.
    pub(super) fn end_step(&mut self) -> bool {
        let is_used_up = self.taken_bytes >= self.volume.step_bytes();
        if is_used_up {
            self.taken_bytes = 0;
        }
        is_used_up
    }

    /// Takes what the effects of one request may need. Clearing or dropping a table needs nothing.
    pub(super) fn take(&mut self, view: &View, effects: &[Effect]) -> Result<(), Rejection> {
        let mut keys = 0;
        let mut bytes = 0;
        let mut bytes_of_put_entries = 0;
        for effect in effects.iter().filter(|effect| !matches!(effect, Effect::Clear { .. })) {
            let copy = effect.table().and_then(|table| view.table(table));
            let Some(copy) = copy.filter(|copy| copy.mode().is_on_disk() && !is_exempt(copy.def())) else {
                continue;
            };
            if self.is_nearly_full && matches!(effect, Effect::Put { .. }) {
                return Err(disk_full(copy.def(), ONLY_DELETIONS));
            }

            let (entries, entry_bytes) = match effect {
                Effect::Put { key, value, .. } => copy.stored_entries_of(key, Some(&**value)),
                Effect::Delete { key, .. } | Effect::DeleteKey { key, .. } => {
                    copy.stored_entries_of(key, None)
                }
                _ => (0, 0),
            };
            // A record must stay deletable, however large its entries are.
            if matches!(effect, Effect::Put { .. }) {
                bytes_of_put_entries += entry_bytes;
                if bytes_of_put_entries > ENTRY_BYTES_MAX {
                    return Err(not_applicable(copy.def(), TOO_MANY_ENTRIES));
                }
            }

            keys += 1 + entries;
            bytes += effect.bytes_max() as u64 + entry_bytes;
            if self.volume.needed_for(keys, bytes) > self.volume.request_bytes_max() {
                return Err(disk_full(copy.def(), TOO_MANY_CHANGES));
            }
        }
        self.taken_bytes += self.volume.needed_for(keys, bytes);
        Ok(())
    }
}

/// Locks, names and jobs are few, and services need them. The shards' own tables have one record each, and a full shard has to
/// change those records to give slots away.
fn is_exempt(def: &TableDef) -> bool {
    def.is_system() || [HOLDING, CATALOG, DIRECTORY].contains(&def.name.as_str())
}

const TOO_MANY_ENTRIES: &str = "the change needs more than 256 MiB of entries in its stored indexes, and each entry \
                                repeats the record's key; write fewer records at once, or use shorter keys or lists";

fn disk_full(def: &TableDef, how: &str) -> Rejection {
    let why = format!("the volumes that hold it are {how}");
    Rejection::NotApplicable { table: def.name.to_string(), why, is_disk_full: true }
}

const ONLY_DELETIONS: &str = "nearly full, so only deletions are accepted; free some space, \
                              or delete records and run `store-admin node compact`";
const TOO_MANY_CHANGES: &str = "too full for this change; change fewer records at once, \
                                clear the table, free some space, or run `store-admin node compact`";
