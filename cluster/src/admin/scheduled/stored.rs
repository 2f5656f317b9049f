//! The name of a scheduled backup, and which backups a newer one replaces.

use std::time::{Duration, UNIX_EPOCH};

use serde::Serialize;
use tabularaft_store::BackupHeader;

const CLUSTER_CHARS_MAX: usize = 64;
/// The end of the year 9999, after which RFC 3339 has no dates.
const LAST_UNIX_MS: u64 = 253_402_300_799_000;

/// A backup in a [`BackupLocation`](super::BackupLocation), as its name describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct StoredBackup {
    /// `CLUSTER_ID_TIME_RECORDS.backup`. Persistent: never change.
    pub name: String,
    /// The name of its cluster, with `-` for each character that a file name may not have.
    pub cluster: String,
    /// The id of its cluster, in hexadecimal. A cluster that is formed or recovered gets a new one.
    pub cluster_id: String,
    /// When it was begun, in milliseconds since 1970.
    pub created_unix_ms: u64,
    /// The records of all its tables.
    pub records: u64,
    /// The size of the file.
    pub bytes: u64,
}

impl StoredBackup {
    pub(super) fn new(header: &BackupHeader, created_unix_ms: u64, records: u64) -> Self {
        let cluster = plain(&header.cluster_name);
        let cluster_id = format!("{:032x}", header.cluster_id);
        let time = time_text(created_unix_ms).replace(':', "-");
        let name = format!("{cluster}_{cluster_id}_{time}_{records}.backup");
        Self { name, cluster, cluster_id, created_unix_ms, records, bytes: 0 }
    }

    /// `None` for any other file.
    pub(super) fn named(name: &str, bytes: u64) -> Option<Self> {
        let mut parts = name.strip_suffix(".backup")?.rsplitn(4, '_');
        let records = parts.next()?.parse().ok()?;
        let (day, time) = parts.next()?.split_once('T')?;
        let created = humantime::parse_rfc3339(&format!("{day}T{}", time.replace('-', ":"))).ok()?;
        let cluster_id = u128::from_str_radix(parts.next()?, 16).ok()?;
        let header =
            BackupHeader { cluster_name: parts.next()?.to_owned(), cluster_id, ..BackupHeader::default() };
        let found = Self::new(&header, created.duration_since(UNIX_EPOCH).ok()?.as_millis() as u64, records);
        (found.name == name).then_some(Self { bytes, ..found })
    }

    /// Whether this is an earlier backup of the same cluster. A copy that an operator has renamed is not.
    pub(super) fn precedes(&self, newer: &Self) -> bool {
        self.cluster_id == newer.cluster_id
            && self.cluster == newer.cluster
            && self.created_unix_ms < newer.created_unix_ms
    }

    /// Those that may be deleted once this one is verified. `all` begins with the oldest.
    ///
    /// A backup without records replaces none that has some: a cluster of ram tables is empty after a restart, and keeps its id.
    pub(super) fn replaces<'a>(&self, all: &'a [Self], keep: usize) -> Vec<&'a Self> {
        let earlier = || all.iter().rev().filter(|old| old.precedes(self));
        let empty = earlier().skip(keep - 1).filter(|old| old.records == 0);
        let filled = earlier().filter(|old| old.records > 0 && self.records > 0).skip(keep - 1);
        empty.chain(filled).collect()
    }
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
    use proptest::prelude::*;

    use super::*;

    fn backup(cluster_id: u128, unix_ms: u64, records: u64) -> StoredBackup {
        let header =
            BackupHeader { cluster_name: "my_shop/é".to_owned(), cluster_id, ..BackupHeader::default() };
        StoredBackup::new(&header, unix_ms, records)
    }

    #[test]
    fn only_a_whole_name_is_that_of_a_backup() {
        let name = "my_shop--_000000000000000000000000000000ab_1970-01-02T00-00-01.500Z_7.backup";
        assert_eq!(StoredBackup::named(name, 0), Some(backup(0xab, 86_401_500, 7)));
        for other in
            [format!("{name}.part"), format!("._{name}"), name.replace("_7", "_07"), "monday.backup".into()]
        {
            assert_eq!(StoredBackup::named(&other, 0), None);
        }
    }

    proptest! {
        #[test]
        fn each_cluster_keeps_its_newest_backups_and_its_newest_with_records(
            taken in proptest::collection::vec((0..3_u128, 0..2_u64), 1..40),
            keep in 1..4_usize,
        ) {
            let mut stored = Vec::new();
            for (time, (cluster, records)) in (0..).zip(&taken) {
                let new = backup(*cluster, time, *records);
                stored.push(new.clone());
                let before = stored.clone();
                stored.retain(|it| !new.replaces(&before, keep).contains(&it));
            }
            for (time, (cluster, records)) in taken.iter().enumerate() {
                let later = || taken[time + 1..].iter().filter(|(other, _)| other == cluster);
                let is_there = stored.iter().any(|it| it.created_unix_ms == time as u64);
                prop_assert_eq!(is_there, later().filter(|(_, theirs)| theirs >= records).count() < keep, "backup {}", time);
            }
        }
    }
}
