//! Groups of transactions that share a lock: the core, without any waiting.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;

use super::marks;
use crate::engine::write::{LockId, RecordKey};

/// How many leases one lock serves at most, so that other nodes get theirs.
const LEASES_MAX: usize = 32;

/// What records hold; `None`: there is none.
pub(super) type Contents = BTreeMap<RecordKey, Option<Bytes>>;

/// The groups of one node. `W` notifies a member.
#[derive(Debug)]
pub(super) struct Groups<W> {
    groups: BTreeMap<u64, Group<W>>,
    next: u64,
}

#[derive(Debug)]
struct Group<W> {
    keys: BTreeSet<RecordKey>,
    /// Members that wait for their lease.
    members: VecDeque<Member<W>>,
    /// How many members may still join.
    room: usize,
    lock: Option<LockId>,
    contents: Contents,
    /// Whether the member that has the lease releases the lock with its request.
    at_last: bool,
    /// Transactions that want some of the records too: the next group.
    followers: Vec<Member<W>>,
}

#[derive(Debug)]
struct Member<W> {
    keys: BTreeSet<RecordKey>,
    wake: W,
}

/// What is to be done next.
#[derive(Debug)]
pub(super) enum Step<W> {
    /// Ask the leader for these records.
    Ask { group: u64, keys: Vec<RecordKey> },
    /// This member has the lease now.
    Run { group: u64, wake: W, lock: LockId, contents: Contents, is_last: bool },
    /// Release the lock.
    Unlock(LockId),
}

impl<W> Group<W> {
    fn takes(&self, member: &Member<W>) -> bool {
        // The holders of a scan or a turn each wait for a commit, so late members would keep other nodes waiting for long.
        let is_too_late = self.at_last || (self.lock.is_some() && self.keys.iter().any(marks::is_mark));
        self.room > 0 && !is_too_late && self.keys.is_superset(&member.keys)
    }
}

impl<W> Default for Groups<W> {
    fn default() -> Self {
        Self { groups: BTreeMap::new(), next: 0 }
    }
}

impl<W> Groups<W> {
    /// Adds a transaction that wants these records.
    pub(super) fn join(&mut self, keys: BTreeSet<RecordKey>, wake: W) -> Option<Step<W>> {
        let member = Member { keys, wake };
        let met = self.groups.values_mut().find(|group| !group.keys.is_disjoint(&member.keys));
        match met {
            Some(group) if group.takes(&member) => {
                group.room -= 1;
                group.members.push_back(member);
                None
            }
            Some(group) => {
                group.followers.push(member);
                None
            }
            None => Some(self.open(vec![member])),
        }
    }

    /// Whether a transaction has a lease on one of these records, or waits for one.
    pub(super) fn concern(&self, keys: &BTreeSet<RecordKey>) -> bool {
        self.groups.values().any(|group| !group.keys.is_disjoint(keys))
    }

    fn open(&mut self, mut members: Vec<Member<W>>) -> Step<W> {
        let followers = members.split_off(members.len().min(LEASES_MAX));
        let keys: BTreeSet<RecordKey> = members.iter().flat_map(|member| &member.keys).cloned().collect();
        self.next += 1;
        let group = Group {
            keys: keys.clone(),
            room: LEASES_MAX - members.len(),
            members: members.into(),
            lock: None,
            contents: Contents::new(),
            at_last: false,
            followers,
        };
        self.groups.insert(self.next, group);
        Step::Ask { group: self.next, keys: keys.into_iter().collect() }
    }

    /// The leader has granted a group's records.
    pub(super) fn granted(&mut self, group: u64, lock: LockId, contents: Contents) -> Vec<Step<W>> {
        if let Some(group) = self.groups.get_mut(&group) {
            (group.lock, group.contents) = (Some(lock), contents);
        }
        self.next_lease(group)
    }

    /// The leader cannot grant a group's records. Returns all waiting members, which continue without a lease.
    pub(super) fn unavailable(&mut self, group: u64) -> Vec<W> {
        let Some(group) = self.groups.remove(&group) else { return Vec::new() };
        group.members.into_iter().chain(group.followers).map(|member| member.wake).collect()
    }

    /// Ends all groups. Returns all waiting members, which continue without a lease.
    pub(super) fn close(&mut self) -> Vec<W> {
        let groups: Vec<u64> = self.groups.keys().copied().collect();
        groups.into_iter().flat_map(|group| self.unavailable(group)).collect()
    }

    /// A lease is over. `left`: what a submitted request leaves of the records that it changes; `None`: nothing was
    /// submitted.
    pub(super) fn ended(&mut self, group: u64, left: Option<Contents>) -> Vec<Step<W>> {
        let Some(entry) = self.groups.get_mut(&group) else { return Vec::new() };
        if entry.at_last && left.is_some() {
            entry.lock = None;
        }
        entry.contents.extend(left.into_iter().flatten());
        self.next_lease(group)
    }

    fn next_lease(&mut self, number: u64) -> Vec<Step<W>> {
        let Some(group) = self.groups.get_mut(&number) else { return Vec::new() };
        if let Some(lock) = group.lock
            && let Some(member) = group.members.pop_front()
        {
            let Member { keys, wake } = member;
            let content = |key| group.contents.get(&key).cloned().map(|content| (key, content));
            let contents = keys.into_iter().filter_map(content).collect();
            group.at_last = group.members.is_empty();
            return vec![Step::Run { group: number, wake, lock, contents, is_last: group.at_last }];
        }
        let Some(group) = self.groups.remove(&number) else { return Vec::new() };
        let unlock = group.lock.map(Step::Unlock);
        let ask = (!group.followers.is_empty()).then(|| self.open(group.followers));
        unlock.into_iter().chain(ask).collect()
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

    /// The member that runs, its records, and whether it is the last one.
    fn run(steps: Vec<Step<&'static str>>) -> (&'static str, Contents, bool) {
        match steps.into_iter().next().unwrap() {
            Step::Run { wake, contents, is_last, .. } => (wake, contents, is_last),
            step => panic!("{step:?}"),
        }
    }

    fn asked(step: Option<Step<&'static str>>) -> (u64, BTreeSet<RecordKey>) {
        match step.unwrap() {
            Step::Ask { group, keys } => (group, keys.into_iter().collect()),
            step => panic!("{step:?}"),
        }
    }

    #[test]
    fn members_run_one_after_the_other_each_on_what_the_one_before_it_leaves() {
        let mut groups = Groups::default();
        let (group, all) = asked(groups.join(record_keys("a b"), "first"));
        assert_eq!(all, record_keys("a b"));
        assert!(groups.join(record_keys("a"), "second").is_none());
        assert_eq!(
            run(groups.granted(group, LOCK, contents("a b", "0"))),
            ("first", contents("a b", "0"), false)
        );
        assert!(groups.join(record_keys("b"), "third").is_none());
        assert_eq!(run(groups.ended(group, Some(contents("a", "1")))), ("second", contents("a", "1"), false));
        assert_eq!(run(groups.ended(group, None)), ("third", contents("b", "0"), true));
        assert!(groups.ended(group, Some(contents("b", "2"))).is_empty(), "its request gives the lock back");
        assert!(groups.groups.is_empty());
    }

    #[test]
    fn who_comes_too_late_or_wants_more_is_in_the_next_group() {
        let mut groups = Groups::default();
        let (group, _) = asked(groups.join(record_keys("a"), "first"));
        assert!(groups.join(record_keys("a b"), "wants more").is_none());
        assert!(run(groups.granted(group, LOCK, contents("a", "0"))).2);
        assert!(groups.join(record_keys("a"), "too late").is_none());
        let (other, _) = asked(groups.join(record_keys("z"), "elsewhere"));
        let mut steps = groups.ended(group, Some(Contents::new())).into_iter();
        let (next, all) = asked(steps.next());
        assert_eq!(all, record_keys("a b"));
        assert!(steps.next().is_none() && next != other);
        assert_eq!(run(groups.granted(next, LOCK, contents("a b", "1"))).0, "wants more");
        assert_eq!(run(groups.ended(next, None)).0, "too late");
    }

    #[test]
    fn a_lock_is_given_back_when_the_last_one_submits_nothing() {
        let mut groups = Groups::default();
        let (group, _) = asked(groups.join(record_keys("a"), "only"));
        assert!(run(groups.granted(group, LOCK, contents("a", "0"))).2);
        assert!(matches!(groups.ended(group, None)[..], [Step::Unlock(LOCK)]));
    }

    #[test]
    fn everybody_goes_without_when_the_leader_cannot_grant() {
        let mut groups = Groups::default();
        let (group, _) = asked(groups.join(record_keys("a"), "first"));
        groups.join(record_keys("a"), "second");
        groups.join(record_keys("a b"), "follower");
        assert_eq!(groups.unavailable(group), ["first", "second", "follower"]);
        assert!(groups.granted(group, LOCK, Contents::new()).is_empty());
    }

    #[test]
    fn a_group_ends_after_its_last_lease_and_the_rest_asks_again() {
        let mut groups = Groups::default();
        let (group, _) = asked(groups.join(record_keys("a"), "member"));
        (1..LEASES_MAX + 5).for_each(|_| drop(groups.join(record_keys("a"), "member")));
        let mut steps = groups.granted(group, LOCK, contents("a", "0"));
        let mut leases = 0;
        while let Some(Step::Run { .. }) = steps.first() {
            leases += 1;
            steps = groups.ended(group, Some(Contents::new()));
        }
        assert_eq!(leases, LEASES_MAX);
        asked(steps.into_iter().next());
        assert_eq!(groups.groups.values().next().unwrap().members.len(), 5);
    }
}
