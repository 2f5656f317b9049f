//! A disk whose faults are switched while a store runs on it: slow, full, failing, or gone from some step on.

use std::ffi::OsString;
use std::fs::TryLockError;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex, MutexGuard};

use crate::os::files::{DiskFile, FileKind, FileSystem, Opening, OsFiles};

/// The files of the operating system, with faults that tests and the test cluster ask for. Clones share them.
///
/// Each write, sync, rename, creation and removal is a step that may fail. Reads and calls for metadata are counted
/// apart. The lock of a data directory never fails.
#[derive(Debug, Clone, Default)]
pub struct FaultyDisk(Arc<Faults>);

#[derive(Debug, Default)]
struct Faults {
    state: Mutex<State>,
    changed: Condvar,
}

/// The counters say how many more steps it takes until the fault; 0: it is off.
#[derive(Debug, Default)]
struct State {
    write_delay: Duration,
    sync_delay: Duration,
    is_full: bool,
    lacks_descriptors: bool,
    keeps_cache: bool,
    free_bytes: Option<u64>,
    lookups_until_failure: u64,
    reads_until_failure: u64,
    writes_until_failure: u64,
    writes_until_full: u64,
    syncs_until_failure: u64,
    steps_until_death: u64,
    is_dead: bool,
    steps: u64,
    syncs: u64,
    reads: u64,
    holds_syncs: bool,
    held_syncs: u64,
}

/// Syncs wait until this is dropped.
pub struct HeldSyncs(FaultyDisk);

#[derive(Debug)]
struct FaultyFile {
    file: Arc<dyn DiskFile>,
    disk: FaultyDisk,
}

impl FaultyDisk {
    /// A disk without faults so far.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Each write from now on takes at least this long.
    pub fn delay_writes(&self, delay: Duration) {
        self.state().write_delay = delay;
    }

    /// Each sync from now on takes at least this long.
    pub fn delay_syncs(&self, delay: Duration) {
        self.state().sync_delay = delay;
    }

    /// Blocks all syncs.
    #[must_use]
    pub fn hold_syncs(&self) -> HeldSyncs {
        self.state().holds_syncs = true;
        HeldSyncs(self.clone())
    }

    /// Waits until a sync is being held.
    pub fn wait_for_held_sync(&self) {
        self.0.changed.wait_while(&mut self.state(), |state| state.held_syncs == 0);
    }

    /// Switches "no space left" on or off, for all that needs space.
    pub fn set_full(&self, full: bool) {
        self.state().is_full = full;
    }

    /// Of the steps from now that need space, the `number`-th finds none, once.
    pub fn lack_space_at_write(&self, number: u64) {
        self.state().writes_until_full = number;
    }

    /// Switches "too many open files" on or off, for every file that is opened.
    pub fn set_out_of_descriptors(&self, is_on: bool) {
        self.state().lacks_descriptors = is_on;
    }

    /// From now on the page cache cannot be dropped, as on macOS and Windows.
    pub fn keep_cache(&self) {
        self.state().keeps_cache = true;
    }

    /// What the volume reports as free. No write fails because of it.
    pub fn report_free_bytes(&self, bytes: u64) {
        self.state().free_bytes = Some(bytes);
    }

    /// The `number`-th call from now for the kind of a name, or for the names in a directory, fails, once; 0 cancels
    /// the fault. Returns whether the fault that was set before is still to come.
    pub fn fail_lookup_number(&self, number: u64) -> bool {
        std::mem::replace(&mut self.state().lookups_until_failure, number) > 0
    }

    /// The `number`-th read from now fails, once; 0 cancels the fault. Returns whether the fault that was set before
    /// is still to come.
    pub fn fail_read_number(&self, number: u64) -> bool {
        std::mem::replace(&mut self.state().reads_until_failure, number) > 0
    }

    /// The next sync fails, once.
    pub fn fail_next_sync(&self) {
        self.fail_sync_number(1);
    }

    /// The `number`-th sync from now fails, once; 0 cancels the fault.
    pub fn fail_sync_number(&self, number: u64) {
        self.state().syncs_until_failure = number;
    }

    /// The `number`-th step from now that is no sync fails, once; 0 cancels the fault.
    pub fn fail_write_number(&self, number: u64) {
        self.state().writes_until_failure = number;
    }

    /// From the `number`-th step from now on all of them fail: the nearest thing to a crash between two steps that
    /// does not end the process.
    pub fn die_at_step(&self, number: u64) {
        let mut state = self.state();
        (state.is_dead, state.steps_until_death) = (false, number);
    }

    /// Whether the step given to [`die_at_step`](Self::die_at_step) was reached.
    #[must_use]
    pub fn is_dead(&self) -> bool {
        self.state().is_dead
    }

    /// How many steps were asked for so far, syncs included.
    #[must_use]
    pub fn steps(&self) -> u64 {
        self.state().steps
    }

    /// How many syncs were asked for so far.
    #[must_use]
    pub fn syncs(&self) -> u64 {
        self.state().syncs
    }

    /// How many reads were asked for so far.
    #[must_use]
    pub fn reads(&self) -> u64 {
        self.state().reads
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock()
    }

    fn before_lookup(&self) -> io::Result<()> {
        match counts_down_to_zero(&mut self.state().lookups_until_failure) {
            true => Err(io::Error::other("the lookup failed (injected)")),
            false => Ok(()),
        }
    }

    fn before_read(&self) -> io::Result<()> {
        let mut state = self.state();
        state.reads += 1;
        match counts_down_to_zero(&mut state.reads_until_failure) {
            true => Err(io::Error::other("the read failed (injected)")),
            false => Ok(()),
        }
    }

    /// Asked before a step that needs space.
    fn before_growth(&self) -> io::Result<()> {
        let lacks_space = counts_down_to_zero(&mut self.state().writes_until_full);
        if lacks_space || self.state().is_full {
            return Err(io::Error::new(io::ErrorKind::StorageFull, "no space left (injected)"));
        }
        self.before_write()
    }

    fn before_write(&self) -> io::Result<()> {
        let mut state = self.state();
        state.live_through_step()?;
        if counts_down_to_zero(&mut state.writes_until_failure) {
            return Err(io::Error::other("the write failed (injected)"));
        }
        let delay = state.write_delay;
        drop(state);
        sleep(delay);
        Ok(())
    }

    fn before_sync(&self) -> io::Result<()> {
        let mut state = self.state();
        state.syncs += 1;
        state.live_through_step()?;
        if state.holds_syncs {
            state.held_syncs += 1;
            self.0.changed.notify_all();
            self.0.changed.wait_while(&mut state, |state| state.holds_syncs);
            state.held_syncs -= 1;
        }
        let delay = state.sync_delay;
        drop(state);
        sleep(delay);
        if counts_down_to_zero(&mut self.state().syncs_until_failure) {
            return Err(io::Error::other("the sync failed (injected)"));
        }
        Ok(())
    }

    fn wrap(&self, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        Arc::new(FaultyFile { file, disk: self.clone() })
    }
}

impl State {
    fn live_through_step(&mut self) -> io::Result<()> {
        self.steps += 1;
        self.is_dead |= counts_down_to_zero(&mut self.steps_until_death);
        if self.is_dead { Err(io::Error::other("the disk is gone (injected)")) } else { Ok(()) }
    }
}

/// Takes one from a counter that is on; true when that was the last one.
fn counts_down_to_zero(counter: &mut u64) -> bool {
    let was_last = *counter == 1;
    *counter = counter.saturating_sub(1);
    was_last
}

fn sleep(delay: Duration) {
    if !delay.is_zero() {
        std::thread::sleep(delay);
    }
}

impl Drop for HeldSyncs {
    fn drop(&mut self) {
        self.0.state().holds_syncs = false;
        self.0.0.changed.notify_all();
    }
}

impl FileSystem for FaultyDisk {
    fn open(&self, path: &Path, opening: Opening) -> io::Result<Arc<dyn DiskFile>> {
        const EMFILE: i32 = 24;
        if self.state().lacks_descriptors {
            return Err(io::Error::from_raw_os_error(EMFILE));
        }
        if opening == Opening::Emptied || (opening == Opening::Kept && !path.try_exists()?) {
            self.before_growth()?;
        }
        Ok(self.wrap(OsFiles.open(path, opening)?))
    }

    fn lock(&self, path: &Path) -> Result<Arc<dyn DiskFile>, TryLockError> {
        OsFiles.lock(path)
    }

    fn names(&self, dir: &Path) -> io::Result<Vec<OsString>> {
        self.before_lookup().and_then(|()| OsFiles.names(dir))
    }

    fn kind(&self, path: &Path) -> io::Result<Option<FileKind>> {
        self.before_lookup().and_then(|()| OsFiles.kind(path))
    }

    fn free_bytes(&self, _dir: &Path) -> io::Result<u64> {
        Ok(self.state().free_bytes.unwrap_or(u64::MAX))
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.before_growth().and_then(|()| OsFiles.create_dir_all(dir))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.before_write().and_then(|()| OsFiles.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.before_write().and_then(|()| OsFiles.remove_file(path))
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.before_write().and_then(|()| OsFiles.remove_dir(dir))
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.before_write().and_then(|()| OsFiles.remove_dir_all(dir))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.before_sync().and_then(|()| OsFiles.sync_dir(dir))
    }
}

impl DiskFile for FaultyFile {
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.disk.before_read().and_then(|()| self.file.read_exact_at(bytes, offset))
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.disk.before_growth().and_then(|()| self.file.write_all_at(bytes, offset))
    }

    fn set_len(&self, bytes: u64) -> io::Result<()> {
        let grows = bytes > self.file.len()?;
        let before = if grows { self.disk.before_growth() } else { self.disk.before_write() };
        before.and_then(|()| self.file.set_len(bytes))
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.disk.before_growth().and_then(|()| self.file.reserve(bytes))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.disk.before_sync().and_then(|()| self.file.sync_data())
    }

    fn sync_all(&self) -> io::Result<()> {
        self.disk.before_sync().and_then(|()| self.file.sync_all())
    }

    fn hole_bytes_before(&self, end: u64) -> u64 {
        self.file.hole_bytes_before(end)
    }

    fn drop_cache(&self) -> io::Result<()> {
        if self.disk.state().keeps_cache {
            return Err(io::ErrorKind::Unsupported.into());
        }
        self.file.drop_cache()
    }

    fn fault_at(&self, path: &Path) -> Option<super::file_watch::FileFault> {
        self.file.fault_at(path)
    }

    fn try_lock(&self) -> io::Result<bool> {
        self.file.try_lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_step_passes_the_faults() {
        let dir = tempfile::tempdir().unwrap();
        let (disk, path) = (FaultyDisk::new(), |name: &str| dir.path().join(name));
        let file = disk.open(&path("file"), Opening::Emptied).unwrap();
        disk.die_at_step(1);
        let steps = [
            disk.open(&path("new"), Opening::Kept).map(drop),
            disk.create_dir_all(&path("dir")),
            disk.rename(&path("file"), &path("other")),
            disk.remove_file(&path("file")),
            disk.remove_dir(&path("dir")),
            disk.remove_dir_all(&path("dir")),
            disk.sync_dir(dir.path()),
            file.write_all_at(b"x", 0),
            file.set_len(9),
            file.reserve(9),
            file.sync_data(),
            file.sync_all(),
        ];
        for (number, step) in steps.into_iter().enumerate() {
            assert!(step.is_err_and(|error| error.to_string().contains("injected")), "step {number}");
        }
        assert_eq!((disk.names(dir.path()).unwrap(), file.len().unwrap()), (vec!["file".into()], 0));
    }

    #[test]
    fn the_parent_of_each_new_directory_is_synced_also_for_a_relative_name() {
        let dir = tempfile::tempdir().unwrap();
        let disk = FaultyDisk::new();
        for _ in 0..2 {
            disk.ensure_dir(&dir.path().join("a/b")).unwrap();
            assert_eq!(disk.syncs(), 2);
        }
        let free = tempfile::tempdir_in(".").unwrap().path().file_name().unwrap().to_owned();
        disk.ensure_dir(Path::new(&free)).unwrap();
        disk.remove_dir(Path::new(&free)).unwrap();
        assert_eq!(disk.syncs(), 3);
    }

    #[test]
    fn the_numbered_sync_fails_once_and_no_other() {
        let dir = tempfile::tempdir().unwrap();
        let disk = FaultyDisk::new();
        disk.fail_sync_number(3);
        let outcomes: Vec<bool> = (0..5).map(|_| disk.sync_dir(dir.path()).is_ok()).collect();
        assert_eq!(outcomes, [true, true, false, true, true]);
        assert_eq!(disk.syncs(), 5);
    }

    #[test]
    fn a_full_disk_refuses_what_needs_space_until_there_is_some() {
        let dir = tempfile::tempdir().unwrap();
        let disk = FaultyDisk::new();
        let file = disk.open(&dir.path().join("file"), Opening::Emptied).unwrap();
        file.write_all_at(b"text", 0).unwrap();
        disk.set_full(true);
        assert_eq!(file.write_all_at(b"text", 4).unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(file.set_len(5).unwrap_err().kind(), io::ErrorKind::StorageFull);
        file.set_len(2).and_then(|()| file.sync_all()).unwrap();
        disk.set_full(false);
        file.write_all_at(b"text", 4).unwrap();
    }
}
