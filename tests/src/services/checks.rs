//! What must hold in a history. All checks but [`names_settled`] hold for each prefix of it too.

use std::collections::{BTreeMap, BTreeSet};

use super::history::{Event, GROUP, Line, Outcome, SINGLETON};
use super::report::Report;

pub(super) const TWO_NAME_HOLDERS: &str = "a unique name has two holders";
pub(super) const NAME_MISSING: &str = "a name is not listed for exactly the services that have it";
pub(super) const RAN_TWICE: &str = "a call that is not idempotent ran twice";
pub(super) const RAN_UNSENT: &str = "a call ran although its error denies that";
pub(super) const OUT_OF_ORDER: &str = "a call ran after a later one of its caller";
pub(super) const STALE_WRITE: &str = "the store has accepted a write under an old token";
pub(super) const TWO_LOCK_HOLDERS: &str = "a lock has two holders";

pub(super) const NAMES: &str = "names granted";
pub(super) const CALLS: &str = "calls answered and messages handled";
pub(super) const WRITES: &str = "writes of contenders accepted";
pub(super) const SINGLETON_WRITES: &str = "writes of the singleton accepted";
pub(super) const REFUSED: &str = "writes under an old token refused by the store";
pub(super) const STALE_IN_FILE: &str = "stale writes in the file without the token check";

/// Returns the first violation, and counts the operations.
pub(super) fn all(history: &[Line], report: &mut Report) -> Result<(), String> {
    history.iter().filter_map(counted_as).for_each(|what| report.count(what));
    names(history)?;
    calls(history, report)?;
    locks(history)?;
    file(history, report)
}

fn counted_as(line: &Line) -> Option<&'static str> {
    Some(match line.event {
        Event::Register { .. } => NAMES,
        Event::Lost => "names lost to another node",
        Event::Call { r#type: Outcome::Ok, .. } => CALLS,
        Event::Call { r#type: Outcome::Fail, .. } => "calls that did not run",
        Event::Call { r#type: Outcome::Info, .. } => "calls with an unknown outcome",
        Event::Grant { .. } if line.key == SINGLETON => "starts of the singleton",
        Event::Grant { .. } => "locks granted",
        Event::Write { .. } if line.key == SINGLETON => SINGLETON_WRITES,
        Event::Write { .. } => WRITES,
        Event::Refused { .. } => REFUSED,
        _ => return None,
    })
}

fn ensure(holds: bool, violation: &str, line: &Line) -> Result<(), String> {
    if holds { Ok(()) } else { Err(format!("{violation}: {}", line.to_json().trim_end())) }
}

fn names(history: &[Line]) -> Result<(), String> {
    history.iter().try_for_each(|line| match &line.event {
        Event::Holders { nodes, .. } => ensure(nodes.len() < 2 || line.key == GROUP, TWO_NAME_HOLDERS, line),
        _ => Ok(()),
    })
}

/// Each living process lists the names that the living processes have, and no others. It must come true after each fault.
pub(super) fn names_settled(history: &[Line], living: &[u64]) -> Result<(), String> {
    let (mut held, mut listed) = (BTreeMap::new(), BTreeMap::new());
    for line in history.iter().filter(|line| living.contains(&line.process) && line.key != SINGLETON) {
        match &line.event {
            Event::Register { node } => drop(held.insert((line.process, &line.key), node)),
            Event::Unregister | Event::Lost => drop(held.remove(&(line.process, &line.key))),
            Event::Holders { nodes, .. } => drop(listed.insert((line.process, &line.key), nodes)),
            _ => {}
        }
    }
    let held: BTreeSet<_> = held.into_iter().map(|((_, name), node)| (name, node)).collect();
    for process in living {
        let own = listed.iter().filter(|((by, _), _)| by == process);
        let own = own.flat_map(|((_, name), nodes)| nodes.iter().map(|node| (*name, node))).collect();
        if held != own {
            return Err(format!("{NAME_MISSING}: they have {held:?}, and process {process} lists {own:?}"));
        }
    }
    Ok(())
}

fn calls(history: &[Line], report: &mut Report) -> Result<(), String> {
    let (mut ran, mut newest, mut repeats) = (BTreeSet::new(), BTreeMap::new(), Vec::new());
    for line in history {
        let Event::Run { number, idempotent } = line.event else { continue };
        if !ran.insert((&line.key, number)) {
            ensure(idempotent, RAN_TWICE, line)?;
            repeats.push((&line.key, number));
            report.count("idempotent calls that ran again");
        }
        ensure(newest.insert((&line.key, line.process), number) <= Some(number), OUT_OF_ORDER, line)?;
    }
    history.iter().try_for_each(|line| match line.event {
        Event::Call { number, r#type: Outcome::Ok } => {
            ensure(ran.contains(&(&line.key, number)), "an answered call never ran", line)
        }
        Event::Call { number, r#type: Outcome::Fail } => {
            ensure(!ran.contains(&(&line.key, number)), RAN_UNSENT, line)
        }
        Event::Repeated { below, count } => {
            let seen = repeats.iter().filter(|(caller, number)| **caller == line.key && *number < below);
            ensure(
                seen.count() as u64 <= count,
                "calls ran again more often than their proxy has counted",
                line,
            )
        }
        _ => Ok(()),
    })
}

/// A token is the version of its grant, so grants and writes have one order.
fn locks(history: &[Line]) -> Result<(), String> {
    let mut grants = BTreeMap::new();
    for line in history {
        if let Event::Grant { token } = line.event {
            ensure(
                grants.insert((&line.key, token), line.time).is_none(),
                "a token was granted twice",
                line,
            )?;
        }
    }
    // A paused holder records its grant late. It was no later than any grant after it.
    let mut earliest = BTreeMap::new();
    for ((lock, _), time) in grants.iter_mut().rev() {
        *time = earliest.get(lock).map_or(*time, |later: &u64| *later.min(time));
        earliest.insert(*lock, *time);
    }
    history.iter().try_for_each(|line| {
        let next = |token: u64| grants.range((&line.key, token + 1)..=(&line.key, u64::MAX)).next();
        match line.event {
            Event::Held { token } => {
                ensure(next(token).is_none_or(|(_, time)| line.time <= *time), TWO_LOCK_HOLDERS, line)
            }
            Event::Write { token, version } => ensure(
                token < version && next(token).is_none_or(|((_, next), _)| version < *next),
                STALE_WRITE,
                line,
            ),
            _ => Ok(()),
        }
    })
}

/// The file has all writes in the order of their arrival. The token check drops those below the highest token so far.
/// It must drop none of a valid holder, which is one whose following write the store accepts.
fn file(history: &[Line], report: &mut Report) -> Result<(), String> {
    let (mut highest, mut dropped) = (0, BTreeSet::new());
    for line in history {
        match line.event {
            Event::FileWrite { token } if token < highest => {
                dropped.insert(token);
                report.count(STALE_IN_FILE);
            }
            Event::FileWrite { token } => {
                highest = token;
                report.count("writes to the file that pass the token check");
            }
            Event::Write { token, .. } => {
                ensure(!dropped.contains(&token), "the token check drops a valid write", line)?
            }
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checks_without_a_weakened_build_find_their_violations_too() {
        let run = || Event::Run { number: 0, idempotent: true };
        let (call, file) = (|r#type| Event::Call { number: 0, r#type }, |token| Event::FileWrite { token });
        for (events, expected) in [
            (vec![call(Outcome::Ok)], "never ran"),
            (vec![run(), run(), Event::Repeated { below: 1, count: 0 }], "more often"),
            (vec![Event::Grant { token: 1 }; 2], "granted twice"),
            (vec![file(2), file(1), Event::Write { token: 1, version: 3 }], "drops a valid write"),
        ] {
            let line = |event| Line { time: 0, process: 1, key: String::new(), event };
            let history: Vec<_> = events.into_iter().map(line).collect();
            assert!(all(&history, &mut Report::default()).unwrap_err().contains(expected));
        }
    }
}
