//! The wills and the jobs that clients have seen, and their checker.

use std::collections::{BTreeMap, BTreeSet};

use super::history::{PUBLISHERS, has_qos_2};

/// A shared subscription to all messages of the publishers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Group {
    /// Two durable members at QoS 2.
    Steady,
    /// One durable member, and others that acknowledge nothing and let their sessions expire.
    Expiring,
    /// The same with transient sessions.
    Transient,
}

/// What the monitor has got about a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    Online,
    Will,
}

#[derive(Default)]
pub(super) struct Ledger {
    /// The first message of each publisher that the groups must get. `None`: there are no groups.
    pub(super) first_jobs: Option<[u64; PUBLISHERS]>,
    /// How often the members that acknowledge have got a message of a publisher.
    pub(super) done: BTreeMap<(Group, usize, u64), usize>,
    /// Jobs of transient members that may have been only in the memory of a killed broker.
    excused: BTreeSet<(usize, u64)>,
    /// The numbers of the connections of each device that got a CONNACK.
    pub(super) accepted: BTreeMap<usize, BTreeSet<u64>>,
    /// For each device, with the number of the connection.
    pub(super) seen: BTreeMap<usize, Vec<(Presence, u64)>>,
}

impl Ledger {
    pub(super) fn excuse_open_jobs(&mut self, acknowledged: [u64; PUBLISHERS]) {
        // The acknowledgement of one more may be on its way.
        let jobs = (0..PUBLISHERS)
            .flat_map(|publisher| (0..=acknowledged[publisher]).map(move |number| (publisher, number)));
        self.excused.extend(
            jobs.filter(|(publisher, number)| {
                !self.done.contains_key(&(Group::Transient, *publisher, *number))
            }),
        );
    }

    pub(super) fn check(&self, acknowledged: [u64; PUBLISHERS]) -> Result<(), String> {
        for (publisher, first) in self.first_jobs.into_iter().flatten().enumerate() {
            (first..acknowledged[publisher]).try_for_each(|number| self.check_job(publisher, number))?;
        }
        self.accepted.iter().try_for_each(|(device, accepted)| {
            check_wills(self.seen.get(device).map_or(&[], Vec::as_slice), accepted)
                .map_err(|what| format!("device {device}: {what}"))
        })
    }

    fn check_job(&self, publisher: usize, number: u64) -> Result<(), String> {
        // A job of QoS 2 is not repeated when the broker of its transient member does not answer.
        let may_be_lost = has_qos_2(publisher) || self.excused.contains(&(publisher, number));
        for group in [Group::Steady, Group::Expiring, Group::Transient] {
            match (group, self.done.get(&(group, publisher, number))) {
                (Group::Transient, None) if may_be_lost => {}
                (_, None) => return Err(format!("{group:?}: job {number} of {publisher} is lost")),
                (Group::Steady, Some(2..)) if has_qos_2(publisher) => {
                    return Err(format!("{group:?}: job {number} of {publisher} came twice"));
                }
                _ => {}
            }
        }
        Ok(())
    }

    pub(super) fn summary(&self) -> String {
        let wills = self.seen.values().flatten().filter(|(presence, _)| *presence == Presence::Will).count();
        format!("{wills} wills, {} jobs done ({} excused by kills)", self.done.len(), self.excused.len())
    }
}

/// A connection that got no CONNACK need not have a will. If it has one, the same order holds.
fn check_wills(seen: &[(Presence, u64)], accepted: &BTreeSet<u64>) -> Result<(), String> {
    let (mut wills, mut latest) = (BTreeSet::new(), 0);
    for &(presence, connection) in seen {
        match presence {
            Presence::Online => latest = latest.max(connection),
            Presence::Will if !wills.insert(connection) => {
                return Err(format!("will {connection} came twice"));
            }
            Presence::Will if connection < latest => {
                return Err(format!("will {connection} came after a message of {latest}"));
            }
            Presence::Will => {}
        }
    }
    accepted.difference(&wills).next().map_or(Ok(()), |connection| Err(format!("will {connection} is lost")))
}

#[test]
fn the_checker_finds_each_violation_of_a_will_or_a_job() {
    use Presence::{Online, Will};
    let verdict = |damage: fn(&mut Ledger)| {
        let mut ledger = Ledger { first_jobs: Some([0; PUBLISHERS]), ..Ledger::default() };
        for group in [Group::Steady, Group::Expiring, Group::Transient] {
            ledger.done.extend((0..PUBLISHERS).map(|publisher| ((group, publisher, 0), 1)));
        }
        ledger.accepted.insert(0, [1, 3].into());
        ledger.seen.insert(0, vec![(Online, 1), (Will, 1), (Online, 3), (Will, 3)]);
        damage(&mut ledger);
        ledger.check([1; PUBLISHERS]).err().unwrap_or_default()
    };
    assert_eq!(verdict(|it| _ = it.done.insert((Group::Steady, 0, 0), 2)), "");
    assert_eq!(verdict(|it| _ = it.done.insert((Group::Steady, 1, 0), 2)), "Steady: job 0 of 1 came twice");
    assert_eq!(verdict(|it| _ = it.done.remove(&(Group::Expiring, 1, 0))), "Expiring: job 0 of 1 is lost");
    assert_eq!(verdict(|it| _ = it.done.remove(&(Group::Transient, 0, 0))), "Transient: job 0 of 0 is lost");
    assert_eq!(verdict(|it| it.seen.get_mut(&0).unwrap().push((Will, 3))), "device 0: will 3 came twice");
    assert_eq!(
        verdict(|it| it.seen.get_mut(&0).unwrap().swap(1, 2)),
        "device 0: will 1 came after a message of 3"
    );
    assert_eq!(verdict(|it| it.seen.get_mut(&0).unwrap().insert(2, (Will, 2))), "");
    assert_eq!(
        verdict(|it| it.seen.get_mut(&0).unwrap().push((Will, 2))),
        "device 0: will 2 came after a message of 3"
    );
    assert_eq!(verdict(|it| it.seen.get_mut(&0).unwrap().truncate(3)), "device 0: will 3 is lost");
}
