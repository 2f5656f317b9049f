//! The files of a location, sorted by what their names say.

use std::collections::{BTreeMap, HashMap};

use tabularaft_schema::__private::{LeanCollect, LeanSort};

use super::stored::{Scope, StoredBackup, stem_of};

#[derive(Default)]
pub(super) struct Listing {
    /// By the times in their names. Only the verified backups have a rank.
    pub(super) backups: Vec<StoredBackup>,
    /// Backups of which only the marker is left.
    pub(super) deleted: Vec<StoredBackup>,
    /// The files that were never completed, each with the backup that it was to be, or to mark. Also the files of
    /// shards that have no manifest.
    pub(super) unfinished: Vec<(String, StoredBackup)>,
}

impl Listing {
    /// Leaves out the backups of the other scope.
    pub(super) fn of(files: &[(String, u64)], scope: Scope) -> Self {
        let mut listing = Self::default();
        let mut unmarked: BTreeMap<_, _> = files
            .iter()
            .filter_map(|(name, bytes)| Some((name.as_str(), StoredBackup::named(name, *bytes)?)))
            .filter(|(_, backup)| backup.scope() == scope)
            .lean_collect();
        if scope == Scope::Shards {
            listing.unfinished = add_shard_files(files, &mut unmarked);
        }

        let markers = files.iter().filter_map(|(name, _)| StoredBackup::of_marker(name));
        for marked in markers.filter(|marked| marked.scope() == scope) {
            // A file of another size is not the file that was verified.
            if unmarked.get(marked.name.as_str()).is_some_and(|file| file.bytes == marked.bytes) {
                unmarked.remove(marked.name.as_str());
                listing.backups.push(marked);
            } else {
                listing.deleted.push(marked);
            }
        }
        listing.backups.extend(unmarked.into_values());
        listing.backups.lean_sort_by_key(|backup| backup.created_unix_ms);

        for (name, _) in files {
            let Some(begun) = name.strip_suffix(".part") else { continue };
            let backup = StoredBackup::named(begun, 0).or_else(|| StoredBackup::of_marker(begun));
            let backup = backup.filter(|backup| backup.scope() == scope);
            listing.unfinished.extend(backup.map(|backup| (name.clone(), backup)));
        }
        listing
    }

    /// The backups of the same cluster that have a marker, each with whether its file is still there.
    pub(super) fn markers_beside(&self, backup: &StoredBackup) -> Vec<(&StoredBackup, bool)> {
        let present = self.backups.iter().filter(|other| other.verified).map(|other| (other, true));
        let deleted = self.deleted.iter().map(|other| (other, false));
        let mut markers: Vec<_> =
            present.chain(deleted).filter(|(other, _)| other.is_of_same_cluster(backup)).collect();
        markers.lean_sort_by_key(|(other, _)| other.order_key());
        markers
    }
}

/// Adds the size of each shard's file to its manifest, so that a marker no longer fits once a file is missing. Returns the files
/// that belong to no manifest.
fn add_shard_files(
    files: &[(String, u64)],
    manifests: &mut BTreeMap<&str, StoredBackup>,
) -> Vec<(String, StoredBackup)> {
    let mut by_stem: HashMap<&str, &mut StoredBackup> =
        manifests.iter_mut().map(|(name, manifest)| (stem_of(name), manifest)).collect();
    let mut orphans = Vec::new();
    for (name, bytes) in files {
        let Some(backup) = StoredBackup::of_shard_file(name) else { continue };
        match by_stem.get_mut(stem_of(&backup.name)) {
            Some(_) if name.ends_with(".part") => {}
            Some(manifest) => manifest.bytes += bytes,
            None => orphans.push((name.clone(), StoredBackup { bytes: *bytes, ..backup })),
        }
    }
    orphans
}

/// The oldest first: the backups of one cluster by their ranks, and the clusters among each other by time.
pub(super) fn in_order(mut backups: Vec<StoredBackup>) -> Vec<StoredBackup> {
    backups.lean_sort_by_key(StoredBackup::order_key);

    // No backup was taken later than its successor, whatever the clock has said.
    let mut successor_times = HashMap::new();
    let mut timed = Vec::new();
    for backup in backups.into_iter().rev() {
        let unix_ms = successor_times.entry(backup.cluster_id.clone()).or_insert(u64::MAX);
        *unix_ms = backup.created_unix_ms.min(*unix_ms);
        timed.push((*unix_ms, backup));
    }

    timed.lean_sort_by_key(|(unix_ms, backup)| (*unix_ms, backup.order_key()));
    timed.into_iter().map(|(_, backup)| backup).collect()
}
