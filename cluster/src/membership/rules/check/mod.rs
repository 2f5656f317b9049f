//! Tries the rules in every state of a small cluster. Races of messages belong to the simulation instead.
//!
//! 1. No start destroys the last copy of a table, unless the flags are new (`events`).
//! 2. A command that gives up a table's last copy or last disk is refused, or warns if it was asked to. No removal
//!    costs the quorum (`events`).
//! 3. Votes come to rest in the documented number, with a majority of disks where possible (`votes`).
//! 4. Following the advice meets no refusal or circle, ends in writes, and saves the newest copy (`operator`).
//! 5. Each last resort saves and restores what its stops would empty, and names the tables at risk (`last_resorts`).

mod events;
mod last_resorts;
mod model;
mod operator;
mod votes;

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::fmt::Debug;
use std::hash::Hash;

/// What the events of one state lead to: another state, or a broken promise.
type Outcomes<S> = Vec<Result<S, &'static str>>;

/// A breadth-first search, so the first example of each broken promise is a short one. Returns the number of states.
fn explore<S: Clone + Debug + Eq + Hash>(first: Vec<S>, outcomes_of: impl Fn(&S) -> Outcomes<S>) -> usize {
    let mut seen: HashSet<S> = first.iter().cloned().collect();
    let mut queue = VecDeque::from(first);
    let mut broken = BTreeMap::new();

    while let Some(state) = queue.pop_front() {
        for outcome in outcomes_of(&state) {
            match outcome {
                Ok(next) if seen.contains(&next) => {}
                Ok(next) => {
                    seen.insert(next.clone());
                    queue.push_back(next);
                }
                Err(promise) => broken.entry(promise).or_insert_with(|| (0, format!("{state:?}"))).0 += 1,
            }
        }
    }

    println!("{} states", seen.len());
    assert!(broken.is_empty(), "{broken:#?}");
    seen.len()
}

#[test]
fn votes_come_to_rest_on_disks_among_four_nodes() {
    assert!(votes::check(4) > 1_000);
}

#[test]
fn no_decision_loses_a_table_among_three_nodes() {
    assert!(events::check(3) > 1_000);
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn votes_come_to_rest_on_disks_among_six_nodes() {
    assert!(votes::check(6) > 10_000);
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn no_decision_loses_a_table_among_four_nodes() {
    assert!(events::check(4) > 10_000);
}
