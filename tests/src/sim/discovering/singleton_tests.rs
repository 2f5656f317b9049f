//! Singletons and jobs on nodes that lag, or whose clocks are wrong.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tabularaft::singletons::Schedule;
use tabularaft::{Node, Ring};

use super::harness::Fleet;

const YEAR_MS: i64 = 365 * 86_400_000;

/// A name for which this node is the preferred one.
fn preferring(fleet: &Fleet, host: usize) -> String {
    let ring: Ring = fleet.node(0).members().into_iter().collect();
    (0..)
        .map(|number| format!("s{number}"))
        .find(|name| ring.node(name) == Some(fleet.node(host).name()))
        .unwrap()
}

#[test]
fn a_singleton_keeps_running_while_its_preferred_node_lags() {
    // With the longer delay that node gets no lock at all.
    for (delay_ms, holder) in [(700, 2), (2_500, 0)] {
        let (mut fleet, _) = Fleet::formed(3, |config| {
            (config.heartbeat_ms, config.election_ms) = (1_500, 4_500);
            config.failure_detector.acceptable_pause_ms = 10_000;
        });
        let (name, ticks) = (preferring(&fleet, 2), Arc::new(Mutex::new(Vec::new())));
        fleet.world.lag(2, delay_ms);
        for host in [0, 2] {
            let (ticks, clock) = (Arc::clone(&ticks), fleet.world.clock());
            let singleton = fleet.node(host).singleton(&*name, move |context| {
                let (ticks, clock) = (Arc::clone(&ticks), clock.clone());
                async move {
                    while tokio::time::timeout(Duration::from_millis(100), context.stopping()).await.is_err()
                    {
                        ticks.lock().unwrap().push((clock.now_ms(), host));
                    }
                    Ok(())
                }
            });
            singleton.unwrap().keep();
        }
        fleet.pass(35_000);
        let ticks = ticks.lock().unwrap();
        let longest_gap_ms = ticks.windows(2).map(|two| two[1].0 - two[0].0).max().unwrap();
        let (last_ms, last_host) = ticks.last().unwrap();
        assert!(
            longest_gap_ms < 2_000 && last_ms + 200 > fleet.world.now_ms(),
            "{delay_ms}: {longest_gap_ms}"
        );
        assert_eq!(*last_host, holder, "{delay_ms}");
    }
}

/// A job on these nodes that runs each second, and prefers the first one. Returns its name, and when its runs were due.
fn job(fleet: &Fleet, nodes: usize) -> (String, Arc<Mutex<Vec<u64>>>) {
    let (name, runs) = (preferring(fleet, 0), Arc::new(Mutex::new(Vec::new())));
    for host in 0..nodes {
        let runs = Arc::clone(&runs);
        let job = fleet.node(host).job(&*name, Schedule::every(Duration::from_secs(1)), move |run| {
            runs.lock().unwrap().push(run.due_unix_ms);
            async { Ok(()) }
        });
        job.unwrap().keep();
    }
    (name, runs)
}

#[test]
fn a_job_follows_the_majority_of_the_clocks() {
    let (mut fleet, _) = Fleet::formed(3, |_| {});
    let (_, runs) = job(&fleet, 3);
    for skew_ms in [0, YEAR_MS, -YEAR_MS, 0] {
        fleet.world.skews_ms.insert(0, skew_ms);
        fleet.pass(3_000);
    }
    let runs = runs.lock().unwrap();
    assert!(runs.len() >= 11 && runs.windows(2).all(|two| two[1] == two[0] + 1_000), "{runs:?}");
}

#[test]
fn a_job_that_a_wrong_clock_has_postponed_runs_again_after_a_reset() {
    let (mut fleet, _) = Fleet::formed(2, |_| {});
    let (name, runs) = job(&fleet, 2);
    fleet.world.skews_ms.insert(0, YEAR_MS);
    fleet.pass(3_000);
    fleet.world.skews_ms.clear();
    fleet.pass(1_100);
    runs.lock().unwrap().clear();
    fleet.pass(3_000);
    assert_eq!(*runs.lock().unwrap(), [0_u64; 0], "two clocks have no majority");
    assert_eq!(fleet.run(1, async move |node: Node| node.reset_job(&name).await), Ok(true));
    fleet.pass(1_100);
    assert!(runs.lock().unwrap().last().unwrap().abs_diff(fleet.world.unix_ms()) <= 1_100);
}

#[test]
fn scheduled_backups_go_on_by_themselves_after_a_clock_was_ahead() {
    let (mut fleet, _) = Fleet::formed(2, |_| {});
    let dir = tempfile::tempdir().unwrap();
    let mut schedule = tabularaft::BackupSchedule::new(dir.path().to_string_lossy());
    schedule.every = Duration::from_secs(1);
    fleet.node(0).schedule_backups(schedule).unwrap();
    for skew_ms in [YEAR_MS, 0] {
        fleet.world.skews_ms.insert(0, skew_ms);
        fleet.pass(8_000);
    }

    let metrics = fleet.run(0, async move |node: Node| node.metrics());
    assert!(metrics.last_backup_unix_ms.unwrap().abs_diff(fleet.world.unix_ms()) <= 2_000);
    assert!(!metrics.backup_failing);
}
