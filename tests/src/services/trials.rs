//! The trials with faults. Each fails with the first wrong outcome, or with the step that has not ended.

use std::collections::BTreeMap;
use std::ops::Range;

use tabularaft::internal::simulation::Mutation;
use tabularaft_testing::sim::random::Random;

use super::application::Command;
use super::checks;
use super::driver::Fault::{Break, Drain, Kill, Lag, OneWay, Partition, Pause, PowerLoss, Shutdown};
use super::driver::{Driver, Fault, NODES};
use super::history::{Event, LOCK, Line, MS, Outcome, SINGLETON};
use super::report::Report;

/// The weakened builds, each with a fault that exposes it, and with what its checker says.
pub(crate) const WEAKENED: [(Mutation, Fault, &str); 7] = [
    (Mutation::NamesUnchecked, Pause, checks::TWO_NAME_HOLDERS),
    (Mutation::NamesNotRestored, Pause, checks::NAME_MISSING),
    (Mutation::CallsRepeated, Kill, checks::RAN_TWICE),
    (Mutation::CallsDenied, Kill, checks::RAN_UNSENT),
    (Mutation::CallsUnordered, Pause, checks::OUT_OF_ORDER),
    (Mutation::TokenUnchecked, Pause, checks::STALE_WRITE),
    (Mutation::LeaseUnconfirmed, Partition, checks::TWO_LOCK_HOLDERS),
];

const WAIT: &str = "ms without a grant after a node has died, is paused or cut off";
const LEADER_CHANGES: &str = "changes of the leader by transfer";
/// The limit of a gap that no crash explains, as in a rolling restart.
pub(super) const GAP_MAX: u64 = 500 * MS;

/// The whole workload. The holder of the lock is paused beyond its lease, then hit by each of `more`; random faults
/// follow until `seconds` have passed.
pub fn faults(driver: &mut Driver, seed: u64, more: &[Fault], seconds: u64) -> Result<Report, String> {
    let mut random = Random::new(seed, "faults");
    begin(driver, seed)?;
    let end = driver.now() + seconds * 1_000 * MS;
    for &fault in [Pause].iter().chain(more) {
        if let Some(wait) = hit_holder(driver, random.below(NODES as u64) as usize, fault)? {
            driver.add_failover_gap(WAIT, wait);
        }
    }
    while driver.now() < end {
        random_fault(driver, &mut random)?;
    }
    let mut report = driver.finish()?;
    report.limit(WAIT, 100, driver.lease_and_election());
    report.require(checks::STALE_IN_FILE, 1)?;
    report.require(checks::REFUSED, 1)?;
    require_progress(report, seconds)
}

/// The workload on nodes with this bug. Returns what its checker says.
pub(crate) fn catch(driver: &mut Driver, seed: u64, bug: Mutation) -> Result<String, String> {
    let (_, fault, expected) = WEAKENED.into_iter().find(|(known, ..)| *known == bug).ok_or("no such bug")?;
    match begin(driver, seed)
        .and_then(|()| (0..20).try_for_each(|run| hit_holder(driver, run % NODES, fault).map(drop)))
    {
        Err(why) if why.starts_with(expected) => Ok(why),
        other => Err(format!("{bug:?} is not caught by its checker: {other:?}")),
    }
}

/// The whole workload, while the leader changes each second and one holder after the other dies.
pub fn leaders(driver: &mut Driver, seed: u64, seconds: u64) -> Result<Report, String> {
    let mut random = Random::new(seed, "faults");
    begin(driver, seed)?;
    let began = driver.now();
    driver.transfer_at = Some(began);
    while driver.now() < began + seconds * 1_000 * MS {
        let fault = if random.once_in(2) { Kill } else { Pause };
        let wait = hit_holder(driver, random.below(NODES as u64) as usize, fault)?;
        driver.report.add_times(WAIT, wait.as_ref().map(length));
    }
    let mut report = driver.finish()?;
    let is_change =
        |line: &&Line| line.key == "Lead" && matches!(line.event, Event::Done { result: Ok(1), .. });
    driver.history.iter().filter(is_change).for_each(|_| report.count(LEADER_CHANGES));
    report.counts.insert("seconds", (driver.now() - began) / MS / 1_000);
    report.limit(WAIT, 100, 2 * driver.lease_ms() * MS);
    // No transfer is possible while the leader is the node that has died.
    report.require(LEADER_CHANGES, seconds / 2)?;
    require_progress(report, seconds)
}

fn require_progress(report: Report, seconds: u64) -> Result<Report, String> {
    report.require(checks::NAMES, 4 + seconds / 10)?;
    report.require(checks::CALLS, 6 + seconds * 10)?;
    report.require(checks::WRITES, 6 + seconds)?;
    report.require(checks::SINGLETON_WRITES, 2 + seconds / 4)?;
    Ok(report)
}

fn begin(driver: &mut Driver, seed: u64) -> Result<(), String> {
    driver.begin(Some(Command::Workload { seed }))?;
    await_recovery(driver)
}

/// Each part of the workload succeeds again, on each node.
fn await_recovery(driver: &mut Driver) -> Result<(), String> {
    let (from, living) = (driver.history.len(), Vec::from_iter(driver.processes.values().copied()));
    driver.await_all("each node writes under the lock", from, |line| line.is_write(LOCK))?;
    driver.await_line("the singleton writes", from, |line| line.is_write(SINGLETON).then_some(()))?;
    driver.await_all("each node calls the singleton", from, |line| {
        matches!(line.event, Event::Call { r#type: Outcome::Ok, .. }) && line.key.ends_with(SINGLETON)
    })?;
    checks::all(&driver.history, &mut Report::default())?;
    driver.retry(|driver| Ok(checks::names_settled(&driver.history, &living)))
}

/// The node gets the lock, and has the fault until the next holder has written. If it still lives, it writes then.
/// Returns the wait for the lock, if the testbed has this fault.
fn hit_holder(driver: &mut Driver, node: usize, fault: Fault) -> Result<Option<Range<u64>>, String> {
    if !driver.testbed.supports(fault) {
        return Ok(None);
    }
    let old = driver.ask(node, Command::Hold)?;
    let began = driver.inject(node, fault)?;
    let passed = driver.await_line("the lock passes on", driver.history.len(), |line| {
        matches!(line.event, Event::FileWrite { token } if token > old).then_some(line.time)
    })?;
    let wait = longest_wait(&driver.history, began..passed);
    driver.heal()?;
    driver.ask(node, Command::Finish)?;
    await_recovery(driver)?;
    Ok(Some(wait))
}

/// Every fourth fault overlaps with one of another node, so that there may be no quorum.
fn random_fault(driver: &mut Driver, random: &mut Random) -> Result<(), String> {
    let mut kinds = vec![
        Kill, Kill, Pause, Pause, Partition, Partition, OneWay, Drain, Shutdown, PowerLoss, Break, Break,
        Lag, Lag,
    ];
    kinds.retain(|fault| driver.testbed.supports(*fault));
    let [fault, second] = [(); 2].map(|()| random.pick(&kinds).copied().unwrap_or(Kill));
    let (node, overlaps) = (random.below(NODES as u64) as usize, random.once_in(4));
    let is_short = matches!(fault, Break | Drain) || random.once_in(3);
    driver.pass(random.below(1_000))?;
    let began = driver.inject(node, fault)?;
    driver.pass(random.between(10, if is_short { 1_000 } else { driver.lease_ms() * 2 }))?;
    if overlaps {
        driver.inject((node + 1) % NODES, second)?;
        driver.pass(random.between(10, driver.lease_ms()))?;
    }
    let healed = driver.now();
    driver.heal()?;
    await_recovery(driver)?;

    let period = match fault {
        Kill | PowerLoss if !overlaps => began..driver.now(),
        // Afterwards the holder lives, and may keep its lock.
        Pause | Partition if !overlaps => began..healed,
        _ => return Ok(()),
    };
    driver.add_failover_gap(WAIT, longest_wait(&driver.history, period));
    Ok(())
}

/// There are always waiters, so the longest time without a grant is the longest wait for a dead holder.
fn longest_wait(history: &[Line], period: Range<u64>) -> Range<u64> {
    let grants = history.iter().filter(|line| period.contains(&line.time) && line.is_grant(LOCK));
    let mut times: Vec<u64> = grants.map(|line| line.time).chain([period.start, period.end]).collect();
    times.sort_unstable();

    let waits = times.iter().zip(times.iter().skip(1)).map(|(time, next)| *time..*next);
    waits.max_by_key(length).unwrap_or(period)
}

/// The gap between two instances that overlap has the length 0.
fn length(gap: &Range<u64>) -> u64 {
    gap.end.saturating_sub(gap.start)
}

/// The gaps of the singleton, `runs` times for each cause. In every second run its node is also the leader.
pub fn singleton(driver: &mut Driver, runs: u64) -> Result<Report, String> {
    const UPGRADE: &str = "ms of the gap in a rolling upgrade";
    driver.config.app_version = Some("0".to_owned());
    driver.begin(Some(Command::Singleton))?;
    for (fault, what) in [
        (Kill, "ms of the gap after a crash"),
        (Pause, "ms of the gap after a pause"),
        (Partition, "ms of the gap after a partition"),
        (Drain, "ms of the gap at a drain"),
    ] {
        if driver.testbed.supports(fault) {
            (0..runs).try_for_each(|run| hit_singleton(driver, fault, what, run % 2 == 1))?;
            driver.report.limit(
                what,
                100,
                if fault == Drain { GAP_MAX } else { driver.lease_and_election() },
            );
        }
    }
    let (_, first) = settled_singleton(driver)?;
    for version in 1..=runs {
        driver.config.app_version = Some(version.to_string());
        for node in 0..NODES {
            driver.ask(node, Command::Drain)?;
            driver.ask(node, Command::Shutdown)?;
            driver.start(node)?;
            driver.await_ready()?;
            settled_singleton(driver)?;
        }
    }
    driver.report.add_times(UPGRADE, singleton_gaps(&driver.history, first).iter().map(length));
    driver.report.limit(UPGRADE, 100, GAP_MAX);
    driver.finish()
}

fn hit_singleton(driver: &mut Driver, fault: Fault, what: &'static str, leads: bool) -> Result<(), String> {
    let (node, _) = settled_singleton(driver)?;
    driver.ask((node + usize::from(!leads)) % NODES, Command::Lead)?;
    let (node, old) = settled_singleton(driver)?;
    driver.inject(node, fault)?;
    driver.await_line("the singleton moves", driver.history.len(), |line| {
        matches!(line.event, Event::Write { token, .. } if token > old).then_some(())
    })?;

    for gap in singleton_gaps(&driver.history, old) {
        if fault == Drain {
            driver.report.add_times(what, [length(&gap)]);
        } else {
            driver.add_failover_gap(what, gap);
        }
    }
    driver.heal()
}

/// Waits until one instance has written for a second. Returns its node and its token.
fn settled_singleton(driver: &mut Driver) -> Result<(usize, u64), String> {
    let (mut since, processes) = (BTreeMap::new(), driver.processes.clone());
    driver.await_line("the singleton stays on one node", driver.history.len(), |line| {
        let Event::Write { token, .. } = line.event else { return None };
        let (node, _) = processes.iter().find(|(_, process)| **process == line.process)?;
        (line.time > *since.entry(token).or_insert(line.time) + 1_000 * MS).then_some((*node, token))
    })
}

/// From the last accepted write of each instance to the first one of the next, from the token `first` on.
fn singleton_gaps(history: &[Line], first: u64) -> Vec<Range<u64>> {
    let mut writes = BTreeMap::new();
    for line in history {
        if let Event::Write { token, .. } = line.event
            && token >= first
        {
            writes.entry(token).or_insert(line.time..line.time).end = line.time;
        }
    }
    writes.values().zip(writes.values().skip(1)).map(|(old, new)| old.end..new.start).collect()
}
