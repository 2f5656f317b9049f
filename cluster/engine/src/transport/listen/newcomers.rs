//! Accepted connections that have not proven the secret. Anyone can open them, so a flood must not affect members:
//! their addresses have slots of their own, and a newcomer that finds no free slot displaces another.
//!
//! All clients of a node may dial at the same moment. So that they displace neither each other nor a member, there are first
//! as many common slots as the node may have clients, as far as the open files allow.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use litemap::LiteMap;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::known_addresses::KnownAddresses;
use crate::base::runtime;
use crate::transport::net::open_files::OpenFiles;

/// A newcomer that has waited this long has had its chance to authenticate. Among those the newest loses its slot
/// first: a flood displaces itself, and slow dialers that connected before it keep their slots.
const FAIR_TIME: Duration = Duration::from_millis(500);

/// How far the handshake of a newcomer has progressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// It has not sent a complete preamble.
    Silent,
    /// It speaks the protocol, which needs no secret.
    Speaking,
    /// It has proven that it knows the secret.
    Proven,
}

/// The newcomers of a listener.
#[derive(Debug)]
pub(crate) struct Newcomers {
    known: Arc<KnownAddresses>,
    /// No newcomer displaces another from these slots.
    common: Arc<Slots>,
    members: Arc<Slots>,
    others: Arc<Slots>,
}

/// Slots for newcomers from one kind of address.
#[derive(Debug)]
struct Slots {
    limit: usize,
    taken: Mutex<Taken>,
}

#[derive(Debug, Default)]
struct Taken {
    last: u64,
    /// In the order in which they came.
    by_number: LiteMap<u64, Newcomer>,
}

#[derive(Debug)]
struct Newcomer {
    since: Instant,
    stage: Stage,
    /// Dropped when the newcomer loses its slot.
    _keeps: oneshot::Sender<()>,
}

/// The slot of a newcomer, released when dropped.
#[derive(Debug)]
pub(crate) struct Slot {
    slots: Arc<Slots>,
    number: u64,
}

/// Is ready when a newcomer has lost its slot. Nothing is ever sent: the other end is dropped.
pub(crate) type Displaced = oneshot::Receiver<()>;

impl Newcomers {
    /// `common` slots for all, and beyond them `limit` slots for each kind of address.
    pub(crate) fn new(common: usize, limit: usize, known: Arc<KnownAddresses>) -> Self {
        let slots = |limit| Arc::new(Slots { limit, taken: Mutex::default() });
        Self { known, common: slots(common), members: slots(limit), others: slots(limit) }
    }

    /// A slot for a newcomer from this address; never waits. Only the task that accepts calls this.
    pub(crate) fn admit(&self, from: IpAddr, files: OpenFiles) -> (Slot, Displaced) {
        let fits_in_common =
            !files.is_in_reserve() && self.common.taken.lock().by_number.len() < self.common.limit;
        let (slots, limit) = if fits_in_common {
            (&self.common, self.common.limit)
        } else {
            let slots = if self.known.contains(from) { &self.members } else { &self.others };
            (slots, files.share_of_reserve(slots.limit))
        };
        let (number, displaced) = slots.taken.lock().add(runtime::now(), limit);
        (Slot { slots: Arc::clone(slots), number }, displaced)
    }

    /// Displaces one newcomer, from the slots of members only if there is no other. Called when accepting fails, as
    /// when the process has no file descriptors left.
    pub(crate) fn displace_one(&self) {
        for slots in [&self.others, &self.common, &self.members] {
            if slots.taken.lock().displace(runtime::now()) {
                return;
            }
        }
    }
}

impl Taken {
    fn add(&mut self, now: Instant, limit: usize) -> (u64, Displaced) {
        while self.by_number.len() >= limit {
            self.displace(now);
        }
        let (keeps, displaced) = oneshot::channel();
        self.last += 1;
        self.by_number.insert(self.last, Newcomer { since: now, stage: Stage::Silent, _keeps: keeps });
        (self.last, displaced)
    }

    /// Displaces one newcomer; `false` if there is none.
    fn displace(&mut self, now: Instant) -> bool {
        let Some(least) = self.by_number.values().map(|newcomer| newcomer.stage).min() else { return false };
        let mut candidates = self.by_number.iter().filter(|(_, newcomer)| newcomer.stage == least);
        let had_its_time = |newcomer: &Newcomer| now.saturating_duration_since(newcomer.since) >= FAIR_TIME;
        // If none of them has waited long enough, the oldest loses its slot, since it has had the most time.
        let newest = candidates.clone().rfind(|(_, newcomer)| had_its_time(newcomer));
        let number = newest.or_else(|| candidates.next()).map(|(number, _)| *number);
        number.and_then(|number| self.by_number.remove(&number)).is_some()
    }
}

impl Slot {
    /// Notes that the newcomer has reached this stage.
    pub(crate) fn has_reached(&self, stage: Stage) {
        if let Some(newcomer) = self.slots.taken.lock().by_number.get_mut(&self.number) {
            newcomer.stage = stage;
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.slots.taken.lock().by_number.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: usize = 4;

    /// The numbers of the newcomers that keep their slots, after connections at these times in milliseconds.
    fn left(came_ms: &[u64], stage_of: impl Fn(u64) -> Stage) -> Vec<u64> {
        let (mut taken, began) = (Taken::default(), runtime::now());
        for at in came_ms {
            let (number, displaced) = taken.add(began + Duration::from_millis(*at), LIMIT);
            taken.by_number.get_mut(&number).unwrap().stage = stage_of(number);
            drop(displaced);
        }
        taken.by_number.keys().copied().collect()
    }

    #[test]
    fn the_newest_that_has_had_its_time_loses_its_slot_first() {
        assert_eq!(left(&[0, 1, 2, 3, 600], |_| Stage::Silent), [1, 2, 3, 5]);
        assert_eq!(left(&[0, 1, 2, 300, 600], |_| Stage::Silent), [1, 2, 4, 5], "the fourth is too new");
        assert_eq!(left(&[0, 1, 2, 3, 600, 601], |_| Stage::Silent), [1, 2, 5, 6]);
    }

    #[test]
    fn in_a_flood_the_oldest_has_had_the_most_of_its_time() {
        assert_eq!(left(&[0, 1, 2, 3, 4, 5], |_| Stage::Silent), [3, 4, 5, 6]);
    }

    #[test]
    fn a_dialer_that_has_come_further_keeps_its_slot() {
        let stage_of = |number| if number <= 3 { Stage::Speaking } else { Stage::Silent };
        assert_eq!(left(&[0, 1, 2, 3, 4, 5], stage_of), [1, 2, 3, 6]);
        let stage_of = |number| if number == 2 { Stage::Proven } else { Stage::Speaking };
        assert_eq!(left(&[0, 1, 2, 3, 4, 5], stage_of), [2, 4, 5, 6]);
    }

    #[test]
    fn as_many_dialers_as_there_may_be_clients_displace_nobody_unless_files_are_short() {
        let displaced_among = |count: usize, files| {
            let newcomers = Newcomers::new(100, LIMIT, Arc::default());
            let mut all: Vec<_> =
                (0..count).map(|_| newcomers.admit(IpAddr::from([10, 0, 0, 2]), files)).collect();
            let outcomes = all.iter_mut().map(|(_, displaced)| displaced.try_recv());
            outcomes.filter(|outcome| *outcome == Err(oneshot::error::TryRecvError::Closed)).count()
        };
        assert_eq!(displaced_among(100 + LIMIT, OpenFiles::UNLIMITED), 0);
        assert_eq!(displaced_among(110 + LIMIT, OpenFiles::UNLIMITED), 10);
        assert_eq!(displaced_among(100, OpenFiles { descriptor: 30, limit: 32 }), 98);
    }

    #[tokio::test]
    async fn strangers_take_no_slots_of_members() {
        let (member, stranger) = (IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 2]));
        let known = Arc::new(KnownAddresses::default());
        known.note(member);
        let newcomers = Newcomers::new(0, LIMIT, known);
        let (of_member, mut displaced) = newcomers.admit(member, OpenFiles::UNLIMITED);
        let others: Vec<_> = (0..100).map(|_| newcomers.admit(stranger, OpenFiles::UNLIMITED)).collect();
        assert!(displaced.try_recv().is_err_and(|why| why == oneshot::error::TryRecvError::Empty));
        assert_eq!(newcomers.others.taken.lock().by_number.len(), LIMIT);
        for (_slot, displaced) in others.into_iter().take(100 - LIMIT) {
            assert!(displaced.await.is_err());
        }
        drop(of_member);
        assert!(newcomers.members.taken.lock().by_number.is_empty());
    }
}
