//! Which verified backups of a cluster are kept. No rule asks what time it is, so a wrong clock deletes nothing.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_engine::base::text::joined;
use tabularaft_schema::__private::{LeanCollect, LeanSort};

use super::contents::{BackupContents, RetentionSettings};
use super::emptied::{EmptiedTable, Fall};
use super::stored::{StoredBackup, time_text};

const DAY_MS: u64 = 86_400_000;
/// 1970 began on a Thursday, and weeks begin on Monday.
const DAYS_SINCE_MONDAY_IN_1970: u64 = 3;
/// The status names a backup for this long after `keep` alone would have deleted the backup.
const WARN_FOR_MS: u64 = 7 * DAY_MS;

/// A backup with a marker. A history is a list of these, of one cluster, the oldest first.
#[derive(Clone)]
pub(super) struct HistoryEntry {
    pub(super) backup: StoredBackup,
    /// False if only the marker is left.
    pub(super) is_present: bool,
    pub(super) contents: Arc<BackupContents>,
}

/// What is kept of a history, by places in the history.
#[derive(Default)]
pub(super) struct Retention<'h> {
    /// Each backup with the settings that keep it.
    pub(super) backups: LiteMap<usize, Vec<String>>,
    /// The backups that the setting `keep` keeps.
    regular: BTreeSet<usize>,
    /// Also the marker after each backup that is kept for an emptied table: only that marker shows the loss.
    pub(super) markers: BTreeSet<usize>,
    /// The known losses whose backups are kept and not too old for a warning, the largest first.
    losses: Vec<EmptiedTable<'h>>,
}

impl<'h> Retention<'h> {
    pub(super) fn of(history: &'h [HistoryEntry], settings: RetentionSettings) -> Self {
        let present = history.iter().enumerate().rev().filter(|(_, entry)| entry.is_present);
        let newest_first: Vec<_> = present.map(|(place, entry)| (place, &entry.backup)).collect();
        let keep = settings.keep as usize;
        let recent: BTreeSet<_> = newest_first.iter().take(keep).map(|(place, _)| *place).lean_collect();
        // A cluster of ram tables is empty after a restart, and keeps its id.
        let with_records = newest_first.iter().filter(|(_, backup)| backup.records > 0);
        let recent_with_records: BTreeSet<_> =
            with_records.take(keep).map(|(place, _)| *place).lean_collect();

        let regular = &recent | &recent_with_records;
        let mut kept = Self { regular: regular.clone(), ..Self::default() };
        kept.add(regular, "keep");
        kept.add(last_of_periods(&newest_first, 1, settings.keep_daily), "keep_daily");
        kept.add(last_of_periods(&newest_first, 7, settings.keep_weekly), "keep_weekly");

        let mut all = EmptiedTable::all_in(history);
        for emptied in kept_for_emptied_tables(all.clone(), &recent, settings.keep_emptied) {
            kept.add([emptied.place], &format!("keep_emptied: {emptied}"));
            kept.markers.insert(emptied.place + 1);
        }

        let oldest_recent = recent.first().and_then(|place| history.get(*place));
        let recent_since_ms = oldest_recent.map_or(0, |entry| entry.backup.created_unix_ms);
        all.retain(|it| it.fall == Fall::Lost && kept.backups.contains_key(&it.place));
        all.retain(|it| recent_since_ms.saturating_sub(it.backup.created_unix_ms) <= WARN_FOR_MS);
        all.lean_sort_by_key(|it| Reverse(it.records));
        Self { losses: all, ..kept }
    }

    /// For a marker that cannot be read, and would stand before this place. Only two neighbours show that a table has become empty.
    pub(super) fn keep_beside_gap(&mut self, place: usize) {
        self.add(place.checked_sub(1), "the next marker cannot be read");
        self.markers.insert(place);
    }

    fn add(&mut self, places: impl IntoIterator<Item = usize>, reason: &str) {
        for place in places {
            self.markers.insert(place);
            let reasons = self.backups.entry(place).or_default();
            if !reasons.iter().any(|known| known == reason) {
                reasons.push(reason.to_owned());
            }
        }
    }

    /// About the known losses that are not made up yet, with the command for the largest loss.
    pub(super) fn warning(&self, history: &[HistoryEntry], location: &str) -> Option<String> {
        let mut open = self.losses.iter().filter_map(|it| Some((it.table, it.warning(history, location)?)));
        let (first, warning) = open.next()?;
        let others: BTreeSet<&str> =
            open.map(|(table, _)| table).filter(|table| *table != first).lean_collect();
        if others.is_empty() {
            return Some(warning);
        }
        Some(format!("{warning}; these tables have lost their records too: {}", joined(others, ", ")))
    }

    /// The backups that stay beyond `keep`, each as its time and its first reason.
    pub(super) fn extra_backups(&self, history: &[HistoryEntry]) -> Vec<String> {
        let described = self.backups.iter().filter_map(|(place, reasons)| {
            let reason = reasons.first().filter(|_| !self.regular.contains(place))?;
            Some(format!("{} ({reason})", time_text(history.get(*place)?.backup.created_unix_ms)))
        });
        described.collect()
    }
}

/// The last backup of each day or week, for the latest `count` days or weeks that have a backup.
fn last_of_periods(newest_first: &[(usize, &StoredBackup)], days: u64, count: u32) -> Vec<usize> {
    let mut seen = BTreeSet::new();
    let lasts = newest_first.iter().filter(|(_, backup)| {
        seen.insert((backup.created_unix_ms / DAY_MS + DAYS_SINCE_MONDAY_IN_1970) / days)
    });
    lasts.take(count as usize).map(|(place, _)| *place).collect()
}

/// The losses for which backups beyond the recent backups are kept; they name at most `count` backups.
///
/// The largest known losses, the largest total falls, the latest falls and the largest steep falls take turns, and a table
/// stands once in each of the four rows. So a queue that runs empty again and again displaces neither another table's backup
/// nor its own fullest backup, and a purge that leaves records does not displace the backup from before a total loss.
fn kept_for_emptied_tables<'h>(
    mut all: Vec<EmptiedTable<'h>>,
    recent: &BTreeSet<usize>,
    count: u32,
) -> Vec<EmptiedTable<'h>> {
    let latest = EmptiedTable::once_each(all.clone());
    all.lean_sort_by_key(|it| Reverse(it.records));
    let [lost, total, steep] = [Fall::Lost, Fall::Total, Fall::Steep]
        .map(|fall| EmptiedTable::once_each(all.iter().copied().filter(|it| it.fall == fall)));
    let rows = [lost, total, latest, steep];

    let turns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let in_turns = (0..turns).flat_map(|turn| rows.iter().filter_map(move |row| row.get(turn).copied()));

    let mut places = BTreeSet::new();
    let mut kept = Vec::new();
    for emptied in in_turns {
        let has_room = places.len() < count as usize || places.contains(&emptied.place);
        if has_room && !recent.contains(&emptied.place) {
            places.insert(emptied.place);
            kept.push(emptied);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tabularaft_store::BackupHeader;

    use super::*;
    use crate::admin::backup::scheduled::contents::TableContents;

    /// Applies the retention after each backup, as the job does.
    struct Archive {
        schedule: RetentionSettings,
        /// When `t0` has last restarted empty.
        restarted_at: Option<u64>,
        history: Vec<HistoryEntry>,
        taken: u64,
    }

    impl Archive {
        fn new(keep: u32) -> Self {
            Self {
                schedule: RetentionSettings { keep, keep_emptied: 10, ..RetentionSettings::default() },
                restarted_at: None,
                history: Vec::new(),
                taken: 0,
            }
        }

        /// Takes a backup of the tables `t0`, `t1`, … with these numbers of records. Returns the warning.
        fn take(&mut self, unix_ms: u64, records: &[u64]) -> Option<String> {
            let mut backup = StoredBackup::new(&BackupHeader::default(), unix_ms, records.iter().sum());
            backup.rank = Some(self.taken);
            self.taken += 1;
            let tables = records.iter().enumerate().map(|(number, records)| {
                let restarted_at = self.restarted_at.filter(|_| number == 0);
                (
                    format!("t{number}"),
                    TableContents { records: *records, restarted_at, ..TableContents::default() },
                )
            });
            let contents = Arc::new(BackupContents { tables: tables.collect(), ..BackupContents::default() });
            self.history.push(HistoryEntry { backup, is_present: true, contents });

            let retention = Retention::of(&self.history, self.schedule);
            let warning = retention.warning(&self.history, "");
            let kept = retention.markers.iter().map(|place| HistoryEntry {
                is_present: retention.backups.contains_key(place),
                ..self.history[*place].clone()
            });
            self.history = kept.collect();
            warning
        }

        /// The numbers of the backups that are there, from 0.
        fn kept(&self) -> Vec<u64> {
            self.history.iter().filter(|it| it.is_present).filter_map(|it| it.backup.rank).collect()
        }
    }

    #[test]
    fn the_backup_before_a_loss_outlasts_new_records_and_a_queue_that_runs_empty() {
        let mut archive = Archive::new(2);
        archive.take(0, &[1_000, 1, 0]);
        archive.restarted_at = Some(1);
        assert!(archive.take(1, &[0, 1, 0]).is_some());
        assert!(archive.take(2, &[0, 1, 0]).unwrap().contains("table t0"));
        for time in 3..100 {
            archive.take(time, &[time % 2, 1, time % 3 * 5_000]);
        }
        for time in 100..104 {
            assert_eq!(archive.take(time, &[2_000, 1, 20_000]), None);
        }
        assert_eq!(archive.kept(), [0, 97, 98, 102, 103]);
    }

    #[test]
    fn the_full_backup_outlasts_a_loss_in_two_steps() {
        for (left, kept) in [(1, [0, 1, 9].as_slice()), (99, &[0, 1, 9]), (100, &[1, 9])] {
            let mut archive = Archive::new(1);
            archive.take(0, &[1_000, 1]);
            archive.take(1, &[left, 1]);
            let warning = (2..10).find_map(|time| archive.take(time, &[0, 1]));
            assert_eq!(archive.kept(), kept);
            assert_eq!(warning, None, "the cluster knows of no loss");
        }
    }

    #[test]
    fn a_purge_does_not_displace_the_backup_from_before_a_later_accident() {
        let mut archive = Archive::new(1);
        let mut warning = None;
        for (time, records) in (0..).zip([2_000, 100, 100, 1_100, 0, 0, 5, 0, 0]) {
            archive.restarted_at = (time >= 4).then_some(4);
            warning = archive.take(time, &[records, 1]);
        }

        assert_eq!(archive.kept(), [0, 3, 6, 8]);
        assert!(warning.unwrap().contains("has 1100 of its records"));
    }

    #[test]
    fn the_warning_ends_after_a_week_and_the_backup_stays() {
        let mut archive = Archive::new(1);
        archive.take(0, &[5, 1]);
        archive.restarted_at = Some(1);
        assert!(archive.take(7 * DAY_MS, &[0, 1]).is_some());
        assert_eq!(archive.take(400 * DAY_MS, &[0, 1]), None);
        assert_eq!(archive.kept(), [0, 2]);
    }

    #[test]
    fn the_last_backups_of_days_and_weeks_are_kept_whatever_the_clock_says() {
        let mut archive = Archive::new(1);
        archive.schedule.keep_daily = 3;
        archive.schedule.keep_weekly = 3;
        // Two backups a day, up to a Wednesday. The days 10 and 17 are Sundays.
        for half_day in 0..42 {
            archive.take(half_day * DAY_MS / 2, &[1]);
        }
        assert_eq!(archive.kept(), [21, 35, 37, 39, 41]);

        archive.take(400 * DAY_MS, &[1]);
        assert_eq!(archive.kept(), [35, 39, 41, 42]);
        for day in 21..50 {
            archive.take(day * DAY_MS, &[1]);
        }
        assert!(!archive.kept().contains(&42));
    }

    #[test]
    fn a_part_counts_as_emptied_only_while_its_shard_keeps_its_slots() {
        let entry = |slots_of_b: &[u16], records_of_b: u64| {
            let records = |records: u64| serde_json::json!({"t": {"records": records, "lowest_version": 0, "highest_version": 0}});
            let marker = serde_json::json!({"tables": records(500), "shards": {"b": {"slots": slots_of_b, "tables": records(records_of_b)}}});
            let backup = StoredBackup::new(&BackupHeader::default(), 0, 500);
            HistoryEntry {
                backup,
                is_present: true,
                contents: Arc::new(serde_json::from_value(marker).unwrap()),
            }
        };
        let extra = |history: &[HistoryEntry]| {
            Retention::of(history, Archive::new(1).schedule).extra_backups(history)
        };

        assert!(extra(&[entry(&[1, 2], 200), entry(&[1, 2, 3], 0)])[0].contains("empty in shard b"));
        assert!(extra(&[entry(&[1, 2], 200), entry(&[1], 0)]).is_empty());
    }

    proptest! {
        #[test]
        fn the_newest_backups_and_the_largest_loss_are_kept_within_the_bound(
            taken in proptest::collection::vec(proptest::collection::vec(0..3_u64, 4), 1..40),
            keep in 1..4_u32,
            keep_emptied in 0..4_u32,
        ) {
            let mut archive = Archive::new(keep);
            archive.schedule.keep_emptied = keep_emptied;
            archive.take(0, &[1_000]);
            archive.take(1, &[0]);
            for records in &taken {
                archive.take(archive.taken, records);
                prop_assert!(archive.kept().len() as u32 <= 2 * keep + keep_emptied);
                prop_assert!(archive.history.len() as u32 <= 2 * (keep + keep_emptied));
            }

            let kept = archive.kept();
            prop_assert!((0..archive.taken).rev().take(keep as usize).all(|number| kept.contains(&number)));
            let with_records = taken.iter().enumerate().rev().filter(|(_, records)| records.iter().sum::<u64>() > 0);
            let is_kept = with_records.take(keep as usize).all(|(number, _)| kept.contains(&(number as u64 + 2)));
            prop_assert!(is_kept);
            prop_assert!(keep_emptied == 0 || kept.contains(&0));
        }
    }
}
