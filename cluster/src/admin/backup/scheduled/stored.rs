//! The names of a scheduled backup and of its marker.

use std::time::{Duration, UNIX_EPOCH};

use serde::Serialize;
use tabularaft_store::BackupHeader;

const CLUSTER_CHARS_MAX: usize = 64;
/// The end of the year 9999, after which RFC 3339 has no dates.
const LAST_UNIX_MS: u64 = 253_402_300_799_000;

/// What a backup covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    Cluster,
    /// The sharded tables of all shards of a home cluster.
    Shards,
}

impl Scope {
    pub(super) fn of_file(name: &str) -> Self {
        if name.ends_with(Self::Shards.suffix()) { Self::Shards } else { Self::Cluster }
    }

    fn suffix(self) -> &'static str {
        match self {
            Self::Cluster => ".backup",
            Self::Shards => ".shards",
        }
    }
}

/// A backup in a [`BackupLocation`](super::BackupLocation), as its name describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct StoredBackup {
    /// `CLUSTER_ID_TIME_RECORDS.backup`; the manifest of a backup of all shards ends in `.shards` instead. Persistent: never change.
    pub name: String,
    /// The name of its cluster, with `-` for each character that a file name may not have.
    pub cluster: String,
    /// The id of its cluster, in hexadecimal. A cluster that is formed or recovered gets a new one.
    pub cluster_id: String,
    /// When it was begun, in milliseconds since 1970.
    pub created_unix_ms: u64,
    /// The records of all its tables.
    pub records: u64,
    /// The size of the file; for a backup of all shards, that of all its files.
    pub bytes: u64,
    /// Whether a marker says that the backup was read back whole.
    pub verified: bool,
    /// The settings that keep this backup, such as `keep_daily`. Only
    /// [`list_with_reasons`](super::BackupLocation::list_with_reasons) fills this list.
    pub kept_by: Vec<String>,
    /// Orders the backups of one cluster. It is the log index, unless the log has gone back, as with a volume's snapshot: then
    /// it continues above the earlier backups. `None` until the marker's name or the header has been read.
    #[serde(skip)]
    pub(super) rank: Option<u64>,
    /// The epoch of its cluster; 0 while the rank is not known.
    #[serde(skip)]
    pub(super) epoch: u16,
}

impl StoredBackup {
    pub(super) fn new(header: &BackupHeader, created_unix_ms: u64, records: u64) -> Self {
        Self::of(Scope::Cluster, header, created_unix_ms, records)
    }

    pub(super) fn of(scope: Scope, header: &BackupHeader, created_unix_ms: u64, records: u64) -> Self {
        let cluster = plain(&header.cluster_name);
        let cluster_id = format!("{:032x}", header.cluster_id);
        let time = time_text(created_unix_ms).replace(':', "-");
        let name = format!("{cluster}_{cluster_id}_{time}_{records}{}", scope.suffix());
        Self {
            name,
            cluster,
            cluster_id,
            created_unix_ms,
            records,
            bytes: 0,
            verified: false,
            kept_by: Vec::new(),
            rank: None,
            epoch: 0,
        }
    }

    /// `None` for any other file.
    pub(super) fn named(name: &str, bytes: u64) -> Option<Self> {
        let scope = Scope::of_file(name);
        let mut parts = name.strip_suffix(scope.suffix())?.rsplitn(4, '_');
        let records = parts.next()?.parse().ok()?;
        let (day, time) = parts.next()?.split_once('T')?;
        let created = humantime::parse_rfc3339(&format!("{day}T{}", time.replace('-', ":"))).ok()?;
        let cluster_id = u128::from_str_radix(parts.next()?, 16).ok()?;
        let header =
            BackupHeader { cluster_name: parts.next()?.to_owned(), cluster_id, ..BackupHeader::default() };
        let found =
            Self::of(scope, &header, created.duration_since(UNIX_EPOCH).ok()?.as_millis() as u64, records);
        (found.name == name).then_some(Self { bytes, ..found })
    }

    /// For the file of one shard, also an unfinished one: its backup, with 0 records. `None` for any other file.
    pub(super) fn of_shard_file(name: &str) -> Option<Self> {
        let (stem, key) = name.split_once("Z.")?;
        key.strip_suffix(".part").unwrap_or(key).strip_suffix(".backup")?;
        Self::named(&format!("{stem}Z_0{}", Scope::Shards.suffix()), 0)
    }

    pub(super) fn scope(&self) -> Scope {
        Scope::of_file(&self.name)
    }

    /// `.NAME.EPOCH_RANK_BYTES.verified`, so that a listing alone orders the verified backups. The first dot hides the marker
    /// from scripts that take the newest file. Persistent: never change.
    pub(super) fn marker_name(&self) -> String {
        format!(".{}.{}_{}_{}.verified", self.name, self.epoch, self.rank.unwrap_or(0), self.bytes)
    }

    /// The backup that a marker vouches for; `None` for any other file.
    pub(super) fn of_marker(marker_name: &str) -> Option<Self> {
        let (name, numbers) = marker_name.strip_prefix('.')?.strip_suffix(".verified")?.rsplit_once('.')?;
        let mut numbers = numbers.split('_');
        let epoch = numbers.next()?.parse().ok()?;
        let rank = numbers.next()?.parse().ok()?;
        let bytes = numbers.next()?.parse().ok()?;
        let found = Self { verified: true, rank: Some(rank), epoch, ..Self::named(name, bytes)? };
        (found.marker_name() == marker_name).then_some(found)
    }

    /// Takes the rank and the epoch from the backup's header.
    pub(super) fn rank_by(&mut self, header: &BackupHeader) {
        self.rank = Some(header.log_index.0);
        self.epoch = header.recoveries;
    }

    /// Of two backups of one cluster, the later backup has the greater key.
    pub(super) fn order_key(&self) -> (Option<u64>, u64) {
        (self.rank, self.created_unix_ms)
    }

    /// A copy that an operator has renamed is of another cluster.
    pub(super) fn is_of_same_cluster(&self, other: &Self) -> bool {
        self.cluster_id == other.cluster_id && self.cluster == other.cluster
    }
}

/// `CLUSTER_ID_TIME.KEY.backup`: the file of one shard, beside its manifest. The file is written before the number of records is
/// known. Persistent: never change.
pub(super) fn shard_file_name(manifest_name: &str, key: &str) -> String {
    format!("{}.{key}.backup", stem_of(manifest_name))
}

/// `CLUSTER_ID_TIME`
pub(super) fn stem_of(name: &str) -> &str {
    name.rsplit_once('_').map_or(name, |(stem, _)| stem)
}

pub(super) fn plain(cluster: &str) -> String {
    let kept = |it: char| if it.is_ascii_alphanumeric() || it == '_' { it } else { '-' };
    cluster.chars().take(CLUSTER_CHARS_MAX).map(kept).collect()
}

pub(super) fn time_text(unix_ms: u64) -> String {
    humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(unix_ms.min(LAST_UNIX_MS)))
        .to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "my_shop--_000000000000000000000000000000ab_1970-01-02T00-00-01.500Z_7.backup";

    #[test]
    fn only_a_whole_name_is_that_of_a_backup() {
        let header = BackupHeader {
            cluster_name: "my_shop/é".to_owned(),
            cluster_id: 0xab,
            ..BackupHeader::default()
        };
        assert_eq!(StoredBackup::named(NAME, 0), Some(StoredBackup::new(&header, 86_401_500, 7)));
        for other in
            [format!("{NAME}.part"), format!("._{NAME}"), NAME.replace("_7", "_07"), "monday.backup".into()]
        {
            assert_eq!(StoredBackup::named(&other, 0), None);
        }
    }

    #[test]
    fn the_file_of_a_shard_names_its_backup_and_is_no_backup_itself() {
        let manifest = StoredBackup::named(&NAME.replace(".backup", ".shards"), 0).unwrap();
        assert_eq!((manifest.scope(), manifest.records), (Scope::Shards, 7));
        for key in ["a", "Z.2", "east_7"] {
            let file = shard_file_name(&manifest.name, key);
            assert_eq!(stem_of(&StoredBackup::of_shard_file(&file).unwrap().name), stem_of(NAME));
            assert_eq!(StoredBackup::named(&file, 0), None);
        }
        for other in [NAME, &manifest.name, &manifest.marker_name()] {
            assert_eq!(StoredBackup::of_shard_file(other), None);
        }
    }

    #[test]
    fn the_name_of_a_marker_has_the_epoch_the_rank_and_the_size() {
        let marker = format!(".{NAME}.2_41_900.verified");
        let backup = StoredBackup::of_marker(&marker).unwrap();
        assert_eq!((backup.name.as_str(), backup.epoch, backup.rank, backup.bytes), (NAME, 2, Some(41), 900));
        assert_eq!(StoredBackup::named(&marker, 0), None);
        for other in [format!("{marker}.part"), marker.replace("_900", ""), marker.replace("900", "900_1")] {
            assert_eq!(StoredBackup::of_marker(&other), None);
        }
    }
}
