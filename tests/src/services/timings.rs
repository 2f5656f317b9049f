//! The trials that measure one time each. They fail with the step that has not ended.

use super::application::Command;
use super::driver::{Driver, Fault, NODES};
use super::history::{Event, Line, MS};
use super::report::Report;
use super::trials::GAP_MAX;

/// Kills the leader `runs` times without locks, and as often while node 0 holds `locks` of them. It must keep all.
pub fn failover(driver: &mut Driver, runs: u64, locks: u64) -> Result<Report, String> {
    const WITHOUT: &str = "ms of the write gap without locks";
    const WITH: &str = "ms of the write gap with locks";
    driver.begin(None)?;
    driver.ask(0, Command::PlainWrites)?;
    for (what, exit, count) in [
        (WITHOUT, "ms until the killed process is gone, without locks", 0),
        (WITH, "ms until the killed process is gone, with locks", locks),
    ] {
        driver.ask(0, Command::TakeLocks(count))?;
        for leader in (1..NODES).cycle().take(runs as usize) {
            driver.ask(leader, Command::Lead)?;
            driver.pass(2_000)?;
            let writes = writes_during(driver, |driver| {
                // The kernel frees the memory of a process before it closes its sockets, so this time is part of the gap.
                let (signalled, gone) = (driver.now(), driver.inject(leader, Fault::Kill)?);
                driver.report.add_times(exit, [gone - signalled]);
                driver.pass(1_000)
            })?;
            driver.report.add_times(what, writes.into_iter().max());
            driver.heal()?;
        }
    }
    let (held, mut report) = (driver.ask(0, Command::CountHeldLocks)?, driver.finish()?);
    report.counts.insert("locks still held", held);
    report.require("locks still held", locks)?;
    report.limit(WITH, 50, report.percentile(WITHOUT, 100).unwrap_or_default());
    Ok(report)
}

/// All nodes wait for an offer that each node makes in turn. The time counts from before the offer is sent, so it
/// includes the commit.
pub fn needs(driver: &mut Driver, offers: u64) -> Result<Report, String> {
    const WHAT: &str = "ms from an offer until await_needs returns";
    driver.begin(None)?;
    for number in 0..offers {
        (0..NODES).try_for_each(|node| driver.ask(node, Command::Need(number)).map(drop))?;
        let (from, is_satisfied) = (driver.history.len(), |line: &Line| line.event == Event::Satisfied);
        driver.ask(number as usize % NODES, Command::Offer(number))?;
        let offered =
            driver.await_line("the offer", from, |line| (line.event == Event::Offer).then_some(line.time))?;
        driver.await_all("the need is satisfied", from, is_satisfied)?;
        let satisfied = driver.history.iter().skip(from).filter(|line| is_satisfied(line));
        driver.report.add_times(WHAT, satisfied.map(|line| line.time.saturating_sub(offered)));
    }
    driver.report.limit(WHAT, 99, 50 * MS);
    driver.finish()
}

/// One follower writes while `names` registrations of the other end at once: first it drops them, then it is killed.
pub fn registrations(driver: &mut Driver, names: u64) -> Result<Report, String> {
    driver.begin(None)?;
    driver.ask(1, Command::Lead)?;
    driver.ask(0, Command::PlainWrites)?;
    let before = writes_during(driver, |driver| driver.pass(2_000))?;
    driver.report.add_times("ms of a write before", before);
    for (kills, what, took) in [
        (false, "ms of a write while dropped names are deleted", "ms until dropped names are gone"),
        (
            true,
            "ms of a write while a dead node's names are deleted",
            "ms until a dead node's names are gone, after its grace period",
        ),
    ] {
        driver.ask(2, Command::TakeNames(names))?;
        await_names(driver, names)?;
        if kills {
            driver.inject(2, Fault::Kill)?;
            driver.pass(driver.config.owner_grace_ms - driver.config.heartbeat_ms)?;
        }
        let began = driver.now();
        let writes = writes_during(driver, |driver| {
            if !kills {
                driver.ask(2, Command::DropNames)?;
            }
            await_names(driver, 0)
        })?;
        driver.report.add_times(took, [driver.now() - began]);
        driver.report.add_times(what, writes);
        driver.report.limit(what, 100, GAP_MAX);
    }
    driver.finish()
}

fn await_names(driver: &mut Driver, expected: u64) -> Result<(), String> {
    driver.retry(|driver| {
        let count = driver.ask(0, Command::CountNames)?;
        Ok(if count == expected { Ok(()) } else { Err(format!("there are {count} names, not {expected}")) })
    })
}

/// The latencies of the plain writes that overlap with a step.
fn writes_during(
    driver: &mut Driver,
    step: impl FnOnce(&mut Driver) -> Result<(), String>,
) -> Result<Vec<u64>, String> {
    let latency = |line: &Line| match line.event {
        Event::PlainWrite { began } => Some(line.time.saturating_sub(began)),
        _ => None,
    };
    let from = driver.history.len();
    step(driver)?;
    driver.await_line("a write succeeds", driver.history.len(), latency)?;
    Ok(driver.history.iter().skip(from).filter_map(latency).collect())
}
