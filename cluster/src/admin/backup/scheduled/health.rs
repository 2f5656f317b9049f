//! What the status and the metrics say about scheduled backups.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tabularaft_engine::system::backup_record::{BACKUP_JOB, BackupRecord, SHARDS_BACKUP_JOB};
use tabularaft_schema::__private::shard_tables;
use tabularaft_store::View;

use crate::node::shared::NodeShared;

/// With an interval of seconds, a backup is not late because the job has moved to another member.
const GRACE: Duration = Duration::from_secs(5);

/// Why scheduled backups count as failing.
pub(crate) fn problem(node: &NodeShared, view: &View) -> Option<String> {
    scheduled_jobs(node, view).into_iter().find_map(|job| problem_of(job, node, view))
}

/// The problems, and the known losses that a backup can make up.
pub(crate) fn warnings(node: &NodeShared, view: &View) -> Vec<String> {
    let jobs = scheduled_jobs(node, view).into_iter();
    jobs.flat_map(|job| [problem_of(job, node, view), BackupRecord::emptied_warning(view, job)])
        .flatten()
        .collect()
}

fn problem_of(job: &str, node: &NodeShared, view: &View) -> Option<String> {
    let (is_overdue, what, needed) = match job {
        SHARDS_BACKUP_JOB => (&node.admin.is_shards_backup_overdue, "backup of all shards", "`run_mover`"),
        _ => (&node.admin.is_backup_overdue, "backup", "all tables"),
    };
    BackupRecord::of(view, job).problem.or_else(|| {
        is_overdue.load(Ordering::Relaxed).then(|| {
            format!(
                "no scheduled {what} has been verified in the last two intervals; if the cluster was down, the next backup \
                 follows by itself; otherwise check with `store-admin singletons list` that a member with the schedule and \
                 {needed} runs the job {job}"
            )
        })
    })
}

fn scheduled_jobs(node: &NodeShared, view: &View) -> Vec<&'static str> {
    // A node with a schedule is no candidate while it lacks a table.
    let is_scheduled =
        node.admin.backup_schedule.get().is_some() || BackupRecord::has_candidate(view, BACKUP_JOB);
    [BACKUP_JOB, SHARDS_BACKUP_JOB].into_iter().filter(|job| is_scheduled && has_work(job, view)).collect()
}

/// Only the home of shards backs them up.
pub(super) fn has_work(job: &str, view: &View) -> bool {
    job != SHARDS_BACKUP_JOB || view.schema().table(shard_tables::CATALOG).is_some()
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
