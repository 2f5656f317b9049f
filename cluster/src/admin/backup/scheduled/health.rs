//! What the status and the metrics say about scheduled backups.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tabularaft_store::View;

use crate::engine::system::backup_record::{BACKUP_JOB, BackupRecord};
use crate::node::shared::NodeShared;

/// With an interval of seconds, a backup is not late because the job has moved to another member.
const GRACE: Duration = Duration::from_secs(5);

/// Why scheduled backups count as failing.
pub(crate) fn problem(node: &NodeShared, view: &View) -> Option<String> {
    if !is_scheduled(node, view) {
        return None;
    }
    BackupRecord::of(view).problem.or_else(|| {
        node.admin.is_backup_overdue.load(Ordering::Relaxed).then(|| {
            format!(
                "no scheduled backup has been verified in the last two intervals; if the cluster was down, the next backup \
                 follows by itself; otherwise check with `store-admin singletons list` that a member with the schedule and \
                 all tables runs the job {BACKUP_JOB}"
            )
        })
    })
}

/// The problem, and a table that has become empty.
pub(crate) fn warnings(node: &NodeShared, view: &View) -> Vec<String> {
    let emptied = BackupRecord::emptied_warning(view).filter(|_| is_scheduled(node, view));
    problem(node, view).into_iter().chain(emptied).collect()
}

/// A node with a schedule is no candidate while it lacks a table.
fn is_scheduled(node: &NodeShared, view: &View) -> bool {
    node.admin.backup_schedule.get().is_some() || BackupRecord::has_candidate(view)
}

/// Before the first good backup, the time counts for which this node has been a member with a schedule.
pub(super) fn is_overdue(
    every: Duration,
    good_unix_ms: Option<u64>,
    now_ms: u64,
    scheduled_for: Duration,
) -> bool {
    // A backup that is dated in the future may be of any age.
    let age = good_unix_ms.map_or(scheduled_for, |good| Duration::from_millis(now_ms.abs_diff(good)));
    age > 2 * every + GRACE
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_are_overdue_after_two_intervals_and_with_a_date_in_the_future() {
        let minute = Duration::from_secs(60);
        for (good_unix_ms, minutes_scheduled, expected) in [
            (Some(880_000), 9, false),
            (Some(870_000), 0, true),
            (Some(9_000_000), 0, true),
            (None, 2, false),
            (None, 3, true),
        ] {
            assert_eq!(is_overdue(minute, good_unix_ms, 1_000_000, minutes_scheduled * minute), expected);
        }
    }
}
