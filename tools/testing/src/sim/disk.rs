//! A machine's disk in memory: files, names, and their faults.
//!
//! Names are changed through a journal, as in file systems: a power loss undoes any number of the last changes,
//! but none before a durable one.

mod harm;
mod mounted;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::{Mutex, MutexGuard};

pub use self::harm::Harm;
use super::event_counts::EventCounts;
use super::file::Content;
use super::random::Random;

/// The power fails after fewer syncs than this.
const SYNCS_MAX: u64 = 8;

/// A disk that outlives the processes of its machine.
#[derive(Debug, Clone)]
pub struct SimDisk {
    state: Arc<Mutex<State>>,
}

/// The disk as one process sees it: every call fails once the process is dead.
#[derive(Debug, Clone)]
pub struct Mounted {
    disk: SimDisk,
    alive: Arc<AtomicBool>,
}

#[derive(Debug)]
struct State {
    random: Random,
    names: Names,
    /// The names after a power loss that undoes all of `journal`.
    durable: Names,
    journal: Vec<Change>,
    /// The process that holds each lock.
    locks: BTreeMap<PathBuf, Arc<AtomicBool>>,
    full: bool,
    /// The size of the volume, if it has one.
    capacity_bytes: Option<u64>,
    is_sparse: bool,
    fail_next_read: bool,
    fail_next_sync: bool,
    /// How many lookups of a name or of a directory's content succeed before one fails.
    fail_lookup_after: Option<u64>,
    /// How many of the next changes of the data directory itself succeed, and how many fail after them.
    fail_in_data_dir: (u64, u64),
    power: Power,
    harm: Option<Harm>,
    tally: EventCounts,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Power {
    Lasts,
    /// It fails at the sync that follows this many more.
    LastsForSyncs(u64),
    /// It has failed, and the machine has not been stopped yet.
    Failed,
}

type Names = BTreeMap<PathBuf, Item>;

/// A backup of all files.
#[derive(Debug, Clone)]
pub struct DiskCopy(Names);

#[derive(Debug, Clone)]
enum Item {
    Dir,
    File(Arc<Mutex<Content>>),
}

#[derive(Debug, Clone)]
enum Change {
    Create(PathBuf, Item),
    Remove(PathBuf),
    Rename(PathBuf, PathBuf),
}

impl Change {
    /// Whether it changes what is in this directory.
    fn concerns(&self, dir: &Path) -> bool {
        let is_in = |path: &PathBuf| path.parent() == Some(dir);
        match self {
            Self::Create(path, _) | Self::Remove(path) => is_in(path),
            Self::Rename(from, to) => is_in(from) || is_in(to),
        }
    }

    /// Whether it retires data or restores it.
    fn moves_data(&self) -> bool {
        let is_retired =
            |path: &PathBuf| path.iter().any(|part| part.to_string_lossy().starts_with("retire"));
        match self {
            Self::Create(path, _) | Self::Remove(path) => is_retired(path),
            Self::Rename(from, to) => is_retired(from) || is_retired(to),
        }
    }

    fn make(self, names: &mut Names) {
        match self {
            Self::Create(path, item) => drop(names.insert(path, item)),
            Self::Remove(path) => names.retain(|name, _| !name.starts_with(&path)),
            Self::Rename(from, to) => {
                let moved: Vec<PathBuf> =
                    names.keys().filter(|name| name.starts_with(&from)).cloned().collect();
                for name in moved {
                    if let (Some(item), Ok(rest)) = (names.remove(&name), name.strip_prefix(&from)) {
                        let name = if rest.as_os_str().is_empty() { to.clone() } else { to.join(rest) };
                        names.insert(name, item);
                    }
                }
            }
        }
    }
}

impl SimDisk {
    pub fn new(random: Random) -> Self {
        let state = State {
            random,
            names: BTreeMap::new(),
            durable: BTreeMap::new(),
            journal: Vec::new(),
            locks: BTreeMap::new(),
            full: false,
            capacity_bytes: None,
            is_sparse: false,
            fail_next_read: false,
            fail_next_sync: false,
            fail_lookup_after: None,
            fail_in_data_dir: (0, 0),
            power: Power::Lasts,
            harm: None,
            tally: EventCounts::default(),
        };
        Self { state: Arc::new(Mutex::new(state)) }
    }

    /// The disk for a new process, which works while `alive` is true.
    pub fn mount(&self, alive: Arc<AtomicBool>) -> Mounted {
        Mounted { disk: self.clone(), alive }
    }

    /// Switches "no space left" on or off.
    pub fn set_full(&self, full: bool) {
        self.state().full = full;
    }

    /// From now on only the written parts of a file take space, as on Linux. Otherwise a file takes its whole length.
    pub fn make_sparse(&self) {
        self.state().is_sparse = true;
    }

    /// Makes the volume so small that this many bytes are free now; `None` lifts the limit.
    pub fn leave_free(&self, bytes: Option<u64>) {
        let mut state = self.state();
        state.capacity_bytes = bytes.map(|free| state.used_bytes() + free);
    }

    /// Makes the next read of any file fail, or no longer.
    pub fn fail_next_read(&self, fails: bool) {
        self.state().fail_next_read = fails;
    }

    /// Makes the next sync of any file fail, or no longer.
    pub fn fail_next_sync(&self, fails: bool) {
        self.state().fail_next_sync = fails;
    }

    /// Makes one lookup of a name or of a directory's content fail, after this many have succeeded; `None` cancels it.
    pub fn fail_lookup_after(&self, lookups: Option<u64>) {
        self.state().fail_lookup_after = lookups;
    }

    /// Of the syncs, writes and renames by which data is retired and restored, the next `after` succeed and then
    /// `times` fail.
    pub fn fail_in_data_dir(&self, after: u64, times: u64) {
        self.state().fail_in_data_dir = (after, times);
    }

    /// Makes the power fail between some write and its sync.
    pub fn lose_power_at_sync(&self) {
        let mut state = self.state();
        let syncs = state.random.below(SYNCS_MAX);
        state.power = Power::LastsForSyncs(syncs);
    }

    /// Makes the power fail after `syncs` more syncs, before the next one.
    pub fn lose_power_after(&self, syncs: u64) {
        self.state().power = Power::LastsForSyncs(syncs);
    }

    /// Cancels a planned power loss.
    pub fn keep_power(&self) {
        self.state().power = Power::Lasts;
    }

    /// Whether the power is about to fail.
    pub fn is_losing_power(&self) -> bool {
        self.state().power != Power::Lasts
    }

    /// Whether the power has failed before a sync.
    pub fn has_lost_power(&self) -> bool {
        self.state().power == Power::Failed
    }

    /// Counts of what happened to files.
    pub fn tally(&self) -> EventCounts {
        self.state().tally.clone()
    }

    /// Discards what no sync has covered, all of it or some.
    pub fn lose_power(&self) {
        let state = &mut *self.state();
        state.power = Power::Lasts;
        let kept = state.random.below(state.journal.len() as u64 + 1) as usize;
        let changes: Vec<Change> = state.journal.drain(..).take(kept).collect();
        for change in changes {
            change.make(&mut state.durable);
        }
        state.names = state.durable.clone();
        // In half of all cases nothing unsynced survives, which is the worst case for data that was acknowledged
        // too early.
        let tears = state.random.once_in(2);
        for item in state.names.values() {
            if let Item::File(content) = item {
                let (random, mut survived, mut lost) = (&mut state.random, false, false);
                content.lock().lose_power(|| {
                    let survives = tears && random.once_in(2);
                    survived |= survives;
                    lost |= !survives;
                    survives
                });
                if lost {
                    state.tally.count("file that lost what was not synced");
                }
                if lost && survived {
                    state.tally.count("torn write");
                }
            }
        }
    }

    /// A copy of all files as a process sees them, taken at one moment.
    pub fn copy(&self) -> DiskCopy {
        DiskCopy(copied(&self.state().names))
    }

    /// Puts a copy in place of all files. No process may use the disk.
    pub fn put_back(&self, copy: &DiskCopy) {
        let mut state = self.state();
        state.names = copied(&copy.0);
        state.durable = state.names.clone();
        state.journal.clear();
        state.harm = None;
    }

    /// Deletes everything. No process may use the disk.
    pub fn wipe(&self) {
        self.put_back(&DiskCopy(Names::new()));
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

/// A deep copy of the files, all of them synced.
fn copied(names: &Names) -> Names {
    let copy = |item: &Item| match item {
        Item::Dir => Item::Dir,
        Item::File(content) => {
            let mut content = content.lock().clone();
            content.sync();
            Item::File(Arc::new(Mutex::new(content)))
        }
    };
    names.iter().map(|(path, item)| (path.clone(), copy(item))).collect()
}

impl State {
    /// Whether the next step by which data is retired or restored fails.
    fn fails_in_data_dir(&mut self) -> bool {
        let (after, times) = &mut self.fail_in_data_dir;
        if *times == 0 {
            return false;
        }
        if *after > 0 {
            *after -= 1;
            return false;
        }
        *times -= 1;
        self.tally.count("change of the data directory that failed");
        true
    }

    fn change(&mut self, change: Change) -> io::Result<()> {
        if matches!(change, Change::Create(..)) {
            self.take_space(0)?;
        }
        if change.moves_data() && self.fails_in_data_dir() {
            let why = "the data directory is busy (simulated)";
            return Err(io::Error::new(io::ErrorKind::ResourceBusy, why));
        }
        change.clone().make(&mut self.names);
        self.journal.push(change);
        Ok(())
    }

    fn used_bytes(&self) -> u64 {
        let bytes = |item: &Item| match item {
            Item::File(content) if self.is_sparse => content.lock().written_bytes(),
            Item::File(content) => content.lock().len(),
            Item::Dir => 0,
        };
        self.names.values().map(bytes).sum()
    }

    fn free_bytes(&self) -> u64 {
        self.capacity_bytes.map_or(u64::MAX, |capacity| capacity.saturating_sub(self.used_bytes()))
    }

    fn take_space(&mut self, bytes: u64) -> io::Result<()> {
        if !self.full && bytes <= self.free_bytes() {
            return Ok(());
        }
        self.tally.count("write refused by a full disk");
        Err(io::Error::new(io::ErrorKind::StorageFull, "no space left (simulated)"))
    }

    fn may_create(&self, path: &Path) -> io::Result<()> {
        match path.parent().and_then(|dir| self.names.get(dir)) {
            Some(Item::Dir) => Ok(()),
            _ => Err(io::Error::new(io::ErrorKind::NotFound, format!("no directory for {}", path.display()))),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::TryLockError;
    use std::sync::atomic::Ordering;

    use tabularaft::internal::store::os::files::{FileSystem, Opening};

    use super::*;

    fn mounted() -> (SimDisk, Mounted) {
        let disk = SimDisk::new(Random::new(1, "disc"));
        let mounted = disk.mount(Arc::new(AtomicBool::new(true)));
        mounted.create_dir_all(Path::new("/d")).unwrap();
        mounted.sync_dir(Path::new("/")).unwrap();
        (disk, mounted)
    }

    #[test]
    fn a_synced_file_under_a_synced_name_survives_a_loss_of_power() {
        let (disk, mounted) = mounted();
        let file = mounted.open(Path::new("/d/new"), Opening::Emptied).unwrap();
        file.write_all_at(b"kept", 0).unwrap();
        file.sync_all().unwrap();
        mounted.rename(Path::new("/d/new"), Path::new("/d/file")).unwrap();
        mounted.sync_dir(Path::new("/d")).unwrap();
        mounted.remove_file(Path::new("/d/file")).unwrap();
        for _ in 0..20 {
            disk.lose_power();
        }
        assert!(!mounted.exists(Path::new("/d/new")).unwrap());
        let survived = mounted.exists(Path::new("/d/file")).unwrap();
        assert!(!survived || mounted.read(Path::new("/d/file")).unwrap() == b"kept");
    }

    #[test]
    fn the_power_fails_between_a_write_and_its_sync() {
        let (disk, mounted) = mounted();
        let file = mounted.open(Path::new("/d/file"), Opening::Emptied).unwrap();
        mounted.sync_dir(Path::new("/d")).unwrap();
        disk.lose_power_at_sync();
        let mut synced = 0_u64;
        while synced < SYNCS_MAX {
            file.write_all_at(&(synced + 1).to_le_bytes(), synced * 8).unwrap();
            if file.sync_data().is_err() {
                break;
            }
            synced += 1;
        }
        assert!(disk.has_lost_power() && file.sync_data().is_err(), "{synced} syncs");
        disk.lose_power();
        assert!(!disk.is_losing_power());
        let mounted = disk.mount(Arc::new(AtomicBool::new(true)));
        let len = mounted.open(Path::new("/d/file"), Opening::Existing).unwrap().len().unwrap();
        assert!([synced * 8, synced * 8 + 8].contains(&len), "{len} bytes after {synced} syncs");
    }

    #[test]
    fn the_disk_does_nothing_for_a_dead_process_and_its_lock_is_free() {
        let disk = SimDisk::new(Random::new(1, "disc"));
        let alive = Arc::new(AtomicBool::new(true));
        let first = disk.mount(Arc::clone(&alive));
        first.create_dir_all(Path::new("/d")).unwrap();
        let lock = first.lock(Path::new("/d/LOCK")).unwrap();
        let second = disk.mount(Arc::new(AtomicBool::new(true)));
        assert!(matches!(second.lock(Path::new("/d/LOCK")), Err(TryLockError::WouldBlock)));
        alive.store(false, Ordering::Relaxed);
        assert!(lock.write_all_at(b"x", 0).is_err());
        assert!(second.lock(Path::new("/d/LOCK")).is_ok());
    }
}
