//! Groups of transactions that share a lock: the core, without any waiting.
//!
//! A group's keys are fixed when the group asks for its lock. A transaction that wants further keys, finds
//! the group full or comes during the last lease is *deferred* to the next group:
//!
//! ```text
//! event                waiters  deferred  step
//! A wants x            A                  lock x
//! B wants x            A B
//! C wants x and y      A B      C
//! the lock is granted  B        C         lease for A
//! A submits                     C         last lease, for B
//! D wants x                     C D
//! B submits            C D                lock x and y, for the next group
//! ```
//!
//! If B submits nothing, no request releases the lock, and a step to unlock comes before the next lock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;

use super::marks;
use crate::write::{LockId, RecordKey};

/// How many leases one lock serves at most, so that other nodes get theirs.
const LEASES_MAX: usize = 32;

/// What records hold; `None`: there is none.
pub(super) type Contents = BTreeMap<RecordKey, Option<Bytes>>;

/// The groups of one node. `W` notifies a waiter.
#[derive(Debug)]
pub(super) struct Groups<W> {
    groups: BTreeMap<u64, Group<W>>,
    last_number: u64,
}

#[derive(Debug)]
struct Group<W> {
    keys: BTreeSet<RecordKey>,
    /// In the order in which they get their leases.
    waiters: VecDeque<Waiter<W>>,
    /// How many waiters may still join.
    free_places: usize,
    lock: Option<LockId>,
    contents: Contents,
    /// Whether the holder of the present lease releases the lock with its request.
    is_at_last_lease: bool,
    /// Waiters that want some of the records, but have no place in this group. They form the next group.
    deferred: Vec<Waiter<W>>,
}

#[derive(Debug)]
struct Waiter<W> {
    keys: BTreeSet<RecordKey>,
    wake: W,
}

/// What is to be done next.
#[derive(Debug)]
pub(super) enum Step<W> {
    /// Ask the leader for a lock on these records.
    Lock { group: u64, keys: Vec<RecordKey> },
    /// This waiter has the lease now.
    Lease { group: u64, wake: W, lock: LockId, contents: Contents, is_last: bool },
    /// Release the lock.
    Unlock(LockId),
}

impl<W> Group<W> {
    fn has_place_for(&self, waiter: &Waiter<W>) -> bool {
        // Each lease on a mark waits for a commit, so late waiters would hold up other nodes for long.
        let is_too_late =
            self.is_at_last_lease || (self.lock.is_some() && self.keys.iter().any(marks::is_mark));
        self.free_places > 0 && !is_too_late && self.keys.is_superset(&waiter.keys)
    }

    fn contents_of(&self, keys: BTreeSet<RecordKey>) -> Contents {
        keys.into_iter()
            .filter_map(|key| self.contents.get(&key).cloned().map(|content| (key, content)))
            .collect()
    }
}

impl<W> Default for Groups<W> {
    fn default() -> Self {
        Self { groups: BTreeMap::new(), last_number: 0 }
    }
}

impl<W> Groups<W> {
    /// Adds a transaction that wants these records.
    pub(super) fn join(&mut self, keys: BTreeSet<RecordKey>, wake: W) -> Option<Step<W>> {
        let waiter = Waiter { keys, wake };
        let overlapping = self.groups.values_mut().find(|group| !group.keys.is_disjoint(&waiter.keys));
        match overlapping {
            Some(group) if group.has_place_for(&waiter) => {
                group.free_places -= 1;
                group.waiters.push_back(waiter);
                None
            }
            Some(group) => {
                group.deferred.push(waiter);
                None
            }
            None => Some(self.open_group(vec![waiter])),
        }
    }

    /// Whether a transaction has a lease on one of these records, or waits for such a lease.
    pub(super) fn wants_any(&self, keys: &BTreeSet<RecordKey>) -> bool {
        self.groups.values().any(|group| !group.keys.is_disjoint(keys))
    }

    fn open_group(&mut self, mut waiters: Vec<Waiter<W>>) -> Step<W> {
        let deferred = waiters.split_off(waiters.len().min(LEASES_MAX));
        let keys: BTreeSet<RecordKey> = waiters.iter().flat_map(|waiter| &waiter.keys).cloned().collect();

        self.last_number += 1;
        let group = Group {
            keys: keys.clone(),
            free_places: LEASES_MAX - waiters.len(),
            waiters: waiters.into(),
            lock: None,
            contents: Contents::new(),
            is_at_last_lease: false,
            deferred,
        };
        self.groups.insert(self.last_number, group);
        Step::Lock { group: self.last_number, keys: keys.into_iter().collect() }
    }

    /// The leader has granted a group's records.
    pub(super) fn begin_leases(&mut self, group: u64, lock: LockId, contents: Contents) -> Vec<Step<W>> {
        if let Some(group) = self.groups.get_mut(&group) {
            group.lock = Some(lock);
            group.contents = contents;
        }
        self.advance(group)
    }

    /// The leader cannot grant a group's records. Returns all waiters, which continue without a lease.
    pub(super) fn dissolve(&mut self, group: u64) -> Vec<W> {
        let Some(group) = self.groups.remove(&group) else { return Vec::new() };
        group.waiters.into_iter().chain(group.deferred).map(|waiter| waiter.wake).collect()
    }

    /// Ends all groups. Returns all waiters, which continue without a lease.
    pub(super) fn dissolve_all(&mut self) -> Vec<W> {
        let groups: Vec<u64> = self.groups.keys().copied().collect();
        groups.into_iter().flat_map(|group| self.dissolve(group)).collect()
    }

    /// `changes` holds the records as the submitted request leaves them; `None`: nothing was submitted.
    pub(super) fn end_lease(&mut self, number: u64, changes: Option<Contents>) -> Vec<Step<W>> {
        let Some(group) = self.groups.get_mut(&number) else { return Vec::new() };
        if group.is_at_last_lease && changes.is_some() {
            // The submitted request releases the lock.
            group.lock = None;
        }

        // Before the next lease, which must show these changes.
        group.contents.extend(changes.into_iter().flatten());
        self.advance(number)
    }

    /// Gives the next waiter its lease, or ends the group and opens a group for the deferred waiters.
    fn advance(&mut self, number: u64) -> Vec<Step<W>> {
        let Some(group) = self.groups.get_mut(&number) else { return Vec::new() };
        if let Some(lock) = group.lock
            && let Some(Waiter { keys, wake }) = group.waiters.pop_front()
        {
            let contents = group.contents_of(keys);
            group.is_at_last_lease = group.waiters.is_empty();
            return vec![Step::Lease {
                group: number,
                wake,
                lock,
                contents,
                is_last: group.is_at_last_lease,
            }];
        }

        let Some(group) = self.groups.remove(&number) else { return Vec::new() };
        let unlock = group.lock.map(Step::Unlock);
        let next_lock = (!group.deferred.is_empty()).then(|| self.open_group(group.deferred));
        unlock.into_iter().chain(next_lock).collect()
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::TableId;

    use super::*;

    const LOCK: LockId = LockId { term: 1, number: 7 };

    fn record_key(key: &str) -> RecordKey {
        (TableId(1), Bytes::copy_from_slice(key.as_bytes()))
    }

    fn record_keys(keys: &str) -> BTreeSet<RecordKey> {
        keys.split(' ').map(record_key).collect()
    }

    fn contents(keys: &str, content: &'static str) -> Contents {
        record_keys(keys).into_iter().map(|key| (key, Some(Bytes::from_static(content.as_bytes())))).collect()
    }

    /// The transaction that runs, its records, and whether it is the last one.
    fn run(steps: Vec<Step<&'static str>>) -> (&'static str, Contents, bool) {
        match steps.into_iter().next().unwrap() {
            Step::Lease { wake, contents, is_last, .. } => (wake, contents, is_last),
            step => panic!("{step:?}"),
        }
    }

    fn asked(step: Option<Step<&'static str>>) -> (u64, BTreeSet<RecordKey>) {
        match step.unwrap() {
            Step::Lock { group, keys } => (group, keys.into_iter().collect()),
            step => panic!("{step:?}"),
        }
    }

    #[test]
    fn transactions_run_one_after_the_other_each_on_what_the_one_before_it_leaves() {
        let mut groups = Groups::default();
        let (group, all) = asked(groups.join(record_keys("a b"), "first"));
        assert_eq!(all, record_keys("a b"));
        assert!(groups.join(record_keys("a"), "second").is_none());
        assert_eq!(
            run(groups.begin_leases(group, LOCK, contents("a b", "0"))),
            ("first", contents("a b", "0"), false)
        );
        assert!(groups.join(record_keys("b"), "third").is_none());
        assert_eq!(
            run(groups.end_lease(group, Some(contents("a", "1")))),
            ("second", contents("a", "1"), false)
        );
        assert_eq!(run(groups.end_lease(group, None)), ("third", contents("b", "0"), true));
        assert!(
            groups.end_lease(group, Some(contents("b", "2"))).is_empty(),
            "its request gives the lock back"
        );
        assert!(groups.groups.is_empty());
    }

    #[test]
    fn who_comes_too_late_or_wants_more_is_in_the_next_group() {
        let mut groups = Groups::default();
        let (group, _) = asked(groups.join(record_keys("a"), "first"));
        assert!(groups.join(record_keys("a b"), "wants more").is_none());
        assert!(run(groups.begin_leases(group, LOCK, contents("a", "0"))).2);
        assert!(groups.join(record_keys("a"), "too late").is_none());
        let (other, _) = asked(groups.join(record_keys("z"), "elsewhere"));
        let mut steps = groups.end_lease(group, Some(Contents::new())).into_iter();
        let (next, all) = asked(steps.next());
        assert_eq!(all, record_keys("a b"));
        assert!(steps.next().is_none() && next != other);
        assert_eq!(run(groups.begin_leases(next, LOCK, contents("a b", "1"))).0, "wants more");
        assert_eq!(run(groups.end_lease(next, None)).0, "too late");
    }

    #[test]
    fn a_lock_is_given_back_when_the_last_one_submits_nothing() {
        let mut groups = Groups::default();
        let (group, _) = asked(groups.join(record_keys("a"), "only"));
        assert!(run(groups.begin_leases(group, LOCK, contents("a", "0"))).2);
        assert!(matches!(groups.end_lease(group, None)[..], [Step::Unlock(LOCK)]));
    }

    #[test]
    fn everybody_goes_without_when_the_leader_cannot_grant() {
        let mut groups = Groups::default();
        let (group, _) = asked(groups.join(record_keys("a"), "first"));
        groups.join(record_keys("a"), "second");
        groups.join(record_keys("a b"), "deferred");
        assert_eq!(groups.dissolve(group), ["first", "second", "deferred"]);
        assert!(groups.begin_leases(group, LOCK, Contents::new()).is_empty());
    }

    #[test]
    fn a_group_ends_after_its_last_lease_and_the_rest_asks_again() {
        let mut groups = Groups::default();
        let (group, _) = asked(groups.join(record_keys("a"), "waiter"));
        (1..LEASES_MAX + 5).for_each(|_| drop(groups.join(record_keys("a"), "waiter")));
        let mut steps = groups.begin_leases(group, LOCK, contents("a", "0"));
        let mut leases = 0;
        while let Some(Step::Lease { .. }) = steps.first() {
            leases += 1;
            steps = groups.end_lease(group, Some(Contents::new()));
        }
        assert_eq!(leases, LEASES_MAX);
        asked(steps.into_iter().next());
        assert_eq!(groups.groups.values().next().unwrap().waiters.len(), 5);
    }
}
