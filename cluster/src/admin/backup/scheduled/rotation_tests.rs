//! Storing, pruning and choosing together, in a folder whose reads and deletions can fail.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use tabularaft_store::{BackupHeader, BackupWriter, LogIndex};

use super::folder::Folder;
use super::location::BackupLocation;
use super::rotation::Rotation;
use super::schedule::BackupSchedule;
use super::storage::{BackupStorage, Done, Pieces};
use super::stored::{Scope, StoredBackup};
use crate::admin::backup::BackupFailure;

const YEAR_MS: u64 = 365 * 86_400_000;

struct FaultyFolder {
    folder: Folder,
    refuses_reads: AtomicBool,
    refuses_deletions: AtomicBool,
    /// The file that cannot be read.
    archived: Mutex<String>,
}

fn refusal<'a, T: 'a>() -> Done<'a, T> {
    Box::pin(async { Err(BackupFailure::Location("refused".to_owned())) })
}

impl BackupStorage for FaultyFolder {
    fn list(&self) -> Done<'_, Vec<(String, u64)>> {
        self.folder.list()
    }

    fn write<'a>(&'a self, name: &'a str, pieces: Pieces<'a>, expected_bytes: u64) -> Done<'a> {
        self.folder.write(name, pieces, expected_bytes)
    }

    fn read<'a>(&'a self, name: &'a str) -> Done<'a, Pieces<'a>> {
        if self.refuses_reads.load(Ordering::Relaxed) || *self.archived.lock() == name {
            refusal()
        } else {
            self.folder.read(name)
        }
    }

    fn delete<'a>(&'a self, name: &'a str) -> Done<'a> {
        if self.refuses_deletions.load(Ordering::Relaxed) { refusal() } else { self.folder.delete(name) }
    }
}

/// A location that keeps three backups.
struct Site {
    dir: tempfile::TempDir,
    storage: Arc<FaultyFolder>,
    rotation: Rotation,
}

fn header(log_index: u64) -> BackupHeader {
    BackupHeader {
        cluster_name: "shop".to_owned(),
        cluster_id: 1,
        log_index: LogIndex(log_index),
        ..Default::default()
    }
}

fn file(header: &BackupHeader, is_damaged: bool) -> Vec<u8> {
    let (mut bytes, _) = BackupWriter::new("test", Vec::new(), header, Vec::new()).unwrap().finish().unwrap();
    *bytes.last_mut().unwrap() ^= u8::from(is_damaged);
    bytes
}

impl Site {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let storage = Arc::new(FaultyFolder {
            folder: Folder(dir.path().to_owned()),
            refuses_reads: AtomicBool::new(false),
            refuses_deletions: AtomicBool::new(false),
            archived: Mutex::default(),
        });
        let location = BackupLocation {
            text: "test".to_owned(),
            storage: storage.clone(),
            named: None,
            scope: Scope::Cluster,
            instance_credentials: false,
        };
        Self {
            dir,
            storage,
            rotation: Rotation::new(
                location,
                (&BackupSchedule { keep: 3, ..BackupSchedule::new("") }).into(),
            ),
        }
    }

    async fn take(&self, log_index: u64, unix_ms: u64, is_damaged: bool) -> Result<(), BackupFailure> {
        let header = header(log_index);
        let before = self.rotation.location.listing().await?;
        let pieces = stream::iter([Ok(Bytes::from(file(&header, is_damaged)))]).boxed();
        let new = self
            .rotation
            .store(&before, StoredBackup::new(&header, unix_ms, 1), &header, &[].into(), pieces)
            .await?;
        self.rotation.prune(&new, &[]).await.map(drop)
    }

    /// Stores a backup without a marker. Returns its name.
    fn put_unmarked(&self, header: &BackupHeader, unix_ms: u64, is_damaged: bool) -> String {
        let name = StoredBackup::new(header, unix_ms, 1).name;
        fs::write(self.dir.path().join(&name), file(header, is_damaged)).unwrap();
        name
    }

    fn refuse(&self, reads: bool, deletions: bool) {
        self.storage.refuses_reads.store(reads, Ordering::Relaxed);
        self.storage.refuses_deletions.store(deletions, Ordering::Relaxed);
    }

    async fn times(&self) -> Vec<u64> {
        self.rotation.location.list().await.unwrap().iter().map(|backup| backup.created_unix_ms).collect()
    }

    async fn chosen_time(&self, until_unix_ms: Option<u64>) -> u64 {
        self.rotation.location.newest(None, until_unix_ms).await.unwrap().created_unix_ms
    }
}

#[tokio::test]
async fn uploads_that_were_not_verified_are_not_chosen_and_push_out_no_backup() {
    let site = Site::new();
    for time in 1..=3 {
        site.take(time, time, false).await.unwrap();
    }
    site.take(4, 4, true).await.unwrap_err();
    site.refuse(true, false);
    site.take(5, 5, false).await.unwrap_err();
    assert_eq!(site.times().await, [1, 2, 3]);

    site.refuse(true, true);
    for time in 6..=9 {
        site.take(time, time, true).await.unwrap_err();
    }
    assert_eq!(site.chosen_time(None).await, 3);
    site.refuse(false, false);
    let chosen = site.rotation.location.choose(None, None).await.unwrap();
    assert_eq!((chosen.backup.created_unix_ms, chosen.warnings.len()), (3, 4));

    site.take(10, 10, false).await.unwrap();
    assert_eq!(site.times().await, [2, 3, 10]);
    assert_eq!(fs::read_dir(site.dir.path()).unwrap().count(), 6, "three backups and their markers");
}

#[tokio::test]
async fn neither_a_clock_nor_a_log_that_goes_back_changes_the_order() {
    let site = Site::new();
    site.take(100, 1, false).await.unwrap();
    site.take(200, YEAR_MS, false).await.unwrap();
    site.take(300, 3, false).await.unwrap();
    assert_eq!(site.times().await, [1, YEAR_MS, 3]);
    assert_eq!(site.chosen_time(None).await, 3);
    assert_eq!(site.chosen_time(Some(YEAR_MS)).await, YEAR_MS);

    site.take(50, 4, false).await.unwrap();
    site.take(60, 5, false).await.unwrap();
    assert_eq!(site.times().await, [3, 4, 5]);
    assert_eq!(site.chosen_time(None).await, 5);
}

#[tokio::test]
async fn backups_without_markers_are_ordered_verified_and_then_counted() {
    let site = Site::new();
    for (log_index, unix_ms) in [(1, YEAR_MS), (2, 2), (3, 3)] {
        site.put_unmarked(&header(log_index), unix_ms, false);
    }
    site.put_unmarked(&header(4), 4, true);
    assert_eq!(site.times().await, [YEAR_MS, 2, 3, 4]);
    assert_eq!(site.chosen_time(None).await, 3);

    site.refuse(true, false);
    site.rotation.location.choose(None, None).await.unwrap_err();
    site.refuse(false, false);
    site.take(5, 5, false).await.unwrap();
    assert_eq!(site.times().await, [2, 3, 5]);
    assert!(site.rotation.location.list().await.unwrap().iter().all(|backup| backup.verified));
}

#[tokio::test]
async fn a_backup_that_was_cut_short_after_its_verification_is_passed_over() {
    let site = Site::new();
    site.take(1, 1, false).await.unwrap();
    site.take(2, 2, false).await.unwrap();
    let newest = site.rotation.location.newest(None, None).await.unwrap();
    fs::write(site.dir.path().join(newest.name), b"").unwrap();
    assert_eq!(site.chosen_time(None).await, 1);
}

#[tokio::test]
async fn another_cluster_of_the_name_keeps_its_backups_and_counts_for_the_epoch() {
    let site = Site::new();
    site.put_unmarked(&BackupHeader { cluster_id: 2, recoveries: 4, ..header(1) }, 1, false);
    site.put_unmarked(
        &BackupHeader { cluster_name: "mail".into(), cluster_id: 3, recoveries: 9, ..header(1) },
        2,
        false,
    );
    for time in 3..=7 {
        site.take(time, time, false).await.unwrap();
    }
    assert_eq!(site.times().await, [1, 2, 5, 6, 7]);

    let location = &site.rotation.location;
    assert!(location.choose(Some("shop"), None).await.unwrap_err().to_string().contains("--cluster"));
    let chosen = location.choose(Some(&format!("{:032x}", 1)), Some(5)).await.unwrap();
    assert_eq!((chosen.backup.created_unix_ms, chosen.highest_epoch), (5, 4));

    let named = BackupLocation::open(&format!("{}/{}", site.dir.path().display(), chosen.backup.name), false)
        .unwrap();
    let by_name = named.choose(None, None).await.unwrap();
    assert_eq!((by_name.backup.name, by_name.highest_epoch), (chosen.backup.name, 4));
}

#[tokio::test]
async fn scheduled_and_manual_backups_of_a_name_are_found_and_a_missing_folder_is_a_failure() {
    let site = Site::new();
    let location = &site.rotation.location;
    let scheduled = site.put_unmarked(&BackupHeader { recoveries: 2, ..header(1) }, 1, false);
    let mail = BackupHeader { cluster_name: "mail".into(), recoveries: 7, ..header(1) };
    fs::write(site.dir.path().join("monday.backup"), file(&mail, false)).unwrap();
    fs::write(site.dir.path().join("notes.backup"), "this is no backup of any cluster").unwrap();
    fs::create_dir(site.dir.path().join("old.backup")).unwrap();

    for (cluster, name, epoch) in
        [("shop", Some(&*scheduled), 2), ("mail", Some("monday.backup"), 7), ("blog", None, 0)]
    {
        assert_eq!(location.any_backup_of(cluster).await.unwrap().as_deref(), name);
        let highest = location.highest_epoch_of(cluster).await;
        assert_eq!((highest.epoch, highest.warning), (epoch, None));
    }

    site.refuse(true, false);
    location.any_backup_of("blog").await.unwrap_err();
    assert!(location.highest_epoch_of("blog").await.warning.is_some());
    let missing = BackupLocation::beside(&site.dir.path().join("missing/monday.backup"));
    missing.any_backup_of("shop").await.unwrap_err();
}

#[tokio::test]
async fn a_backup_whose_size_cannot_be_read_does_not_count_as_absent() {
    let site = Site::new();
    let path = site.dir.path().join(StoredBackup::new(&header(1), 1, 1).name);
    std::os::unix::fs::symlink(&path, &path).unwrap();
    site.rotation.location.any_backup_of("shop").await.unwrap_err();
}

#[tokio::test]
async fn a_damaged_marker_is_replaced_and_stops_no_pruning() {
    let mut site = Site::new();
    for time in 1..=3 {
        site.take(time, time, false).await.unwrap();
    }
    let newest = site.rotation.location.newest(None, None).await.unwrap();
    let marker = site.dir.path().join(newest.marker_name());
    fs::write(&marker, b"{").unwrap();

    // Another member, which has not read the marker before.
    site.rotation = Rotation::new(
        site.rotation.location.clone(),
        (&BackupSchedule { keep: 3, ..BackupSchedule::new("") }).into(),
    );
    site.take(4, 4, false).await.unwrap();
    assert_eq!(site.times().await, [2, 3, 4]);
    assert_eq!(fs::read(marker).unwrap(), br#"{"tables":{}}"#);
}

#[tokio::test(start_paused = true)]
async fn a_file_that_ends_early_is_deleted_only_after_it_has_stopped_growing() {
    let site = Site::new();
    let path = site.dir.path().join(site.put_unmarked(&header(1), 1, false));
    let whole = fs::read(&path).unwrap();
    for (time, missing_bytes, stays) in [(2, 9, true), (3, 5, true), (4, 5, false)] {
        fs::write(&path, &whole[..whole.len() - missing_bytes]).unwrap();
        site.take(time, time, false).await.unwrap();
        assert_eq!(path.try_exists().unwrap(), stays);
        tokio::time::advance(std::time::Duration::from_secs(3_601)).await;
    }
}

#[tokio::test]
async fn a_failure_names_the_extra_backups_and_a_lower_setting_makes_room_without_a_new_backup() {
    let site = Site::new();
    for year in 1..=3 {
        site.take(year, year * YEAR_MS, false).await.unwrap();
    }

    let settings = BackupSchedule { keep: 1, keep_daily: 2, ..BackupSchedule::new("") };
    let lowered = Rotation::new(site.rotation.location.clone(), (&settings).into());
    let advice = lowered.explain_failure(&StoredBackup::new(&header(4), 0, 0)).await.unwrap();
    assert!(advice.contains("1972-01-01T00:00:00.000Z (keep_daily)"), "{advice}");
    assert_eq!(lowered.location.list().await.unwrap().len(), 2);
}

#[tokio::test]
async fn a_marker_that_cannot_be_read_keeps_its_backup_and_the_one_before_and_stops_no_pruning() {
    let mut site = Site::new();
    for number in 1..=3 {
        site.take(number, number, false).await.unwrap();
    }
    let location = site.rotation.location.clone();
    *site.storage.archived.lock() = location.list().await.unwrap()[1].marker_name();
    // A restart forgets the markers.
    site.rotation =
        Rotation::new(location.clone(), (&BackupSchedule { keep: 3, ..BackupSchedule::new("") }).into());

    for number in 4..=9 {
        let why = site.take(number, number, false).await.unwrap_err().to_string();
        assert!(why.contains("cannot be read, so that backup stays"), "{why}");
    }
    let times: Vec<_> = location.list().await.unwrap().iter().map(|backup| backup.created_unix_ms).collect();
    assert_eq!(times, [1, 2, 7, 8, 9]);
}
