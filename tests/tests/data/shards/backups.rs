//! Backups of all shards: during moves, on a schedule, and in the stored formats.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::backup::{BackupLocation, StoredBackup};
use tabularaft::{BackupSchedule, Node, NodeConfig, Record};
use tabularaft_shards::{
    ReconcileOptions, RefillOptions, Shards, ShardsBackup, ShardsRestoreOptions, run_mover,
};
use tabularaft_tests::{PATIENCE, eventually, retry};

use super::seeds;
use crate::remote::errors::says;

/// How long a test waits to find that a stopped shard does not answer.
const SILENCE: Duration = Duration::from_secs(1);

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "saved_item", copy = "disc")]
pub(super) struct Item {
    #[key]
    pub(super) id: u64,
    pub(super) price: u64,
}

pub(super) fn items(price: u64) -> Vec<Item> {
    (0..200).map(|id| Item { id, price }).collect()
}

/// A home with a mover, and the shards `a` and `b` with half of the slots each.
pub(super) struct Site {
    pub(super) home: Node,
    pub(super) a: Node,
    pub(super) b: Node,
    pub(super) shards: Shards,
    pub(super) dir: tempfile::TempDir,
}

pub(super) async fn start_node(config: NodeConfig) -> Node {
    Node::builder("n@localhost").diskless().config(config).listen("127.0.0.1:0").start().await.unwrap()
}

impl Site {
    pub(super) async fn empty() -> Self {
        // The scheduled job waits this long for a shard.
        let home = start_node(NodeConfig { write_timeout_ms: 3_000, ..NodeConfig::default() }).await;
        let a = start_node(NodeConfig::default()).await;
        let b = start_node(NodeConfig::default()).await;
        let client = home.client().with_timeout(PATIENCE);
        let shards = Shards::create(&client, [("a", seeds(&a)), ("b", seeds(&b))]).await.unwrap();
        tokio::spawn(run_mover(home.clone()));
        Self { home, a, b, shards, dir: tempfile::tempdir().unwrap() }
    }

    /// With `items(1)`.
    pub(super) async fn filled() -> Self {
        let site = Self::empty().await;
        site.shards.create_table::<Item>(&["id"]).await.unwrap();
        site.write(items(1)).await;
        site
    }

    pub(super) async fn write(&self, items: Vec<Item>) {
        self.shards.table::<Item>().await.unwrap().bulk_insert(items).await.unwrap();
    }

    pub(super) async fn items(&self) -> Vec<Item> {
        self.shards.table::<Item>().await.unwrap().linearizable().query().records().await.unwrap()
    }

    pub(super) async fn move_slots(&self, slots: std::ops::Range<u16>, to: &str) {
        self.shards.move_slots(&Vec::from_iter(slots), to).await.unwrap();
        self.shards.moved().await.unwrap();
    }

    pub(super) async fn back_up(&self, name: &str) -> ShardsBackup {
        let folder = self.dir.path().join(name);
        self.shards.backup(&folder, |_, _| ()).await.unwrap();
        ShardsBackup::in_folder(&folder).await.unwrap()
    }

    pub(super) async fn impatient(&self) -> Result<Shards, tabularaft_shards::ShardError> {
        Shards::open(&self.home.client().with_timeout(SILENCE)).await
    }

    /// Gives up shards that have been stopped.
    pub(super) async fn give_up(&self, names: &[&str]) {
        let mut options = ReconcileOptions::default();
        options.give_up.extend(names.iter().map(ToString::to_string));
        retry("the shard is given up", PATIENCE, || async {
            let report = self.impatient().await?.reconcile(&options).await?;
            let is_done = report.unreconciled.is_empty() && report.silent.is_empty();
            if is_done { Ok(()) } else { Err(Box::<dyn std::error::Error>::from(format!("{report:?}"))) }
        })
        .await;
    }

    fn schedule(&self, folder: &Path) -> BackupLocation {
        let mut schedule = BackupSchedule::new(folder.to_string_lossy());
        schedule.every = Duration::from_secs(1);
        schedule.keep = 1;
        self.home.schedule_backups(schedule).unwrap();
        location_of(folder)
    }
}

fn location_of(folder: &Path) -> BackupLocation {
    BackupLocation::open(&folder.to_string_lossy(), false).unwrap()
}

/// Waits until the location has a single backup, which is verified and newer than this time.
async fn only_backup_after(location: &BackupLocation, unix_ms: u64) -> StoredBackup {
    retry("a new backup has replaced the others", PATIENCE, || async {
        match location.list().await.map_err(|failure| failure.to_string())?.as_slice() {
            [only] if only.verified && only.created_unix_ms > unix_ms => Ok(only.clone()),
            others => Err(format!("{others:?}")),
        }
    })
    .await
}

fn files_in(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn slots_that_move_in_both_directions_during_a_backup_are_in_it_exactly_once() {
    let site = Site::filled().await;
    let folder = site.dir.path().join("monday");
    let mut has_moved = false;
    let taken = site.shards.backup(&folder, |_, _| {
        // The view of shard a is fixed by now, and shard b has not been read.
        if !std::mem::replace(&mut has_moved, true) {
            let moves = async {
                site.move_slots(0..200, "b").await;
                site.move_slots(800..1_024, "a").await;
            };
            tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(moves));
        }
    });
    assert_eq!(taken.await.unwrap().records, 200);

    let other = Site::empty().await;
    assert_eq!(other.shards.restore(&folder, false, |_| ()).await.unwrap().records, 200);
    assert_eq!(other.items().await, items(1));

    // Nothing is written from a backup that lacks the file of the second visit.
    other.write(items(2)).await;
    fs::remove_file(folder.join("a.2.backup")).unwrap();
    says(other.shards.restore(&folder, true, |_| ()).await, "a.2.backup");
    assert_eq!(other.items().await, items(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_schedule_keeps_the_last_whole_backup_while_a_shard_is_lost_and_says_so() {
    let site = Site::filled().await;
    let own = site.schedule(site.dir.path());
    let of_shards = own.of_shards().unwrap();
    assert_eq!(only_backup_after(&of_shards, 0).await.records, 200);

    site.b.shutdown().await;
    let status_says = async |text: &str| {
        retry("the status has the warning", PATIENCE, || async {
            let warnings = site.home.status().await.map_err(|error| error.to_string())?.warnings.join("\n");
            if warnings.contains(text) { Ok(()) } else { Err(warnings) }
        })
        .await;
    };
    status_says("backup of all shards has failed").await;
    let last_whole = only_backup_after(&of_shards, 0).await;
    only_backup_after(&own, last_whole.created_unix_ms).await;
    // The home records its own backup only after it has pruned the older ones.
    eventually("the metrics show the last whole backup", PATIENCE, || {
        site.home.metrics().last_backup_unix_ms == Some(last_whole.created_unix_ms)
    })
    .await;
    assert!(site.home.metrics().backup_failing);

    // A backup without the lost slots would replace the only backup that has them.
    site.give_up(&["b"]).await;
    status_says("512 slots have no shard").await;
    let backup = ShardsBackup::scheduled(&own, None, None).await.unwrap();
    assert_eq!(backup.chosen().unwrap().backup.name, last_whole.name);
    site.shards.refill(&backup, &RefillOptions::new("a"), |_| ()).await.unwrap();
    assert_eq!(site.items().await, items(1));

    assert_eq!(only_backup_after(&of_shards, last_whole.created_unix_ms).await.records, 200);
    eventually("the files of shard b are deleted, and the alert ends", PATIENCE, || {
        let files = files_in(&site.dir.path().join("shards"));
        !site.home.metrics().backup_failing
            && files.iter().all(|file| !file.to_string_lossy().ends_with(".b.backup"))
    })
    .await;
    site.home.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_file_that_is_copied_back_before_its_manifest_stays() {
    let site = Site::filled().await;
    let of_shards = site.schedule(site.dir.path()).of_shards().unwrap();
    let mut last = only_backup_after(&of_shards, 0).await;
    let (stem, _) = last.name.rsplit_once('_').unwrap();
    let file = site.dir.path().join("shards").join(format!("{stem}.a.backup"));
    eventually("the file is pruned with its manifest", PATIENCE, || !file.try_exists().unwrap()).await;

    fs::write(&file, b"the first bytes").unwrap();
    for _ in 0..3 {
        last = only_backup_after(&of_shards, last.created_unix_ms).await;
    }
    assert!(file.try_exists().unwrap());
    site.home.shutdown().await;
}

/// A location with one scheduled backup of `items(1)` in the subfolder `shards`.
async fn fixture() -> PathBuf {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/shards-backup-v2");
    if std::env::var_os("TABULARAFT_WRITE_FIXTURES").is_some() && !fixture.is_dir() {
        let site = Site::filled().await;
        only_backup_after(&site.schedule(site.dir.path()).of_shards().unwrap(), 0).await;
        site.home.shutdown().await;
        copy_shard_backups(site.dir.path(), &fixture);
    }
    fixture
}

fn copy_shard_backups(from: &Path, to: &Path) {
    fs::create_dir_all(to.join("shards")).unwrap();
    for file in files_in(&from.join("shards")) {
        fs::copy(&file, to.join("shards").join(file.file_name().unwrap())).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scheduled_backup_of_format_2_is_restored_and_counts_only_with_all_its_files() {
    let site = Site::empty().await;
    copy_shard_backups(&fixture().await, site.dir.path());
    let location = location_of(site.dir.path());
    let backup = ShardsBackup::scheduled(&location, None, None).await.unwrap();
    assert!(backup.chosen().unwrap().backup.verified);
    site.shards.restore_from(&backup, false, |_| ()).await.unwrap();
    assert_eq!(site.items().await, items(1));

    let files = files_in(&site.dir.path().join("shards"));
    fs::remove_file(files.iter().find(|file| file.to_string_lossy().ends_with(".b.backup")).unwrap())
        .unwrap();
    assert!(!location.of_shards().unwrap().list().await.unwrap()[0].verified);
    says(ShardsBackup::scheduled(&location, None, None).await, ".b.backup");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sequences_of_the_home_return_at_another_home_only_with_a_gap() {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/shards-backup-v2-sequence");
    let origin = Site::filled().await;
    origin.home.sequence("item").await.unwrap().reserve(1_000).await.unwrap();
    only_backup_after(&origin.schedule(origin.dir.path()).of_shards().unwrap(), 0).await;
    origin.home.shutdown().await;
    if std::env::var_os("TABULARAFT_WRITE_FIXTURES").is_some() && !fixture.is_dir() {
        copy_shard_backups(origin.dir.path(), &fixture);
    }

    for location in [origin.dir.path(), &fixture] {
        let (site, mut options) = (Site::empty().await, ShardsRestoreOptions::default());
        let backup = ShardsBackup::scheduled(&location_of(location), None, None).await.unwrap();
        says(site.shards.restore_with(&backup, &options, |_| ()).await, "--skip-ids");

        options.skip_ids = Some(500);
        site.shards.restore_with(&backup, &options, |_| ()).await.unwrap();
        assert_eq!(site.home.sequence("item").await.unwrap().next().await.unwrap(), 1_501);
    }
}
