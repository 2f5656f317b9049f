//! Merges the backlogs that several brokers have kept for this broker.
//!
//! Normally a publisher waits until its message is in the mailboxes, and that wait orders the messages. After a stall, or
//! after this broker was unreachable, backlogs arrive in any order:
//!
//! ```text
//! b1 has kept:  "offline", the will of a device    routed at 41
//! b2 has kept:  "online", from its next connection routed at 45    arrives first
//! ```
//!
//! So the inbox holds all messages until each broker has sent its backlog, and then releases them in the order of their routing.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::backlog::BACKLOG_BYTES_MAX;
use super::service::Parcel;
use crate::bugs::Bug;
use crate::clients::jobs::Loan;

const HELD_BYTES_MAX: usize = 2 * BACKLOG_BYTES_MAX;

/// The routing time, which also orders the queues, and then the log index.
type Place = (u64, u64);

#[derive(Default)]
pub(crate) struct Inbox {
    /// It is cleared only under the lock of `held`, when the last message is in the mailboxes.
    is_holding: AtomicBool,
    began_holding: Notify,
    /// Publishers wait while it is set, which bounds the memory and lets a release end.
    is_full: watch::Sender<bool>,
    held: Mutex<HeldParcels>,
}

#[derive(Default)]
struct HeldParcels {
    /// By place, and then by arrival.
    parcels: BTreeMap<(Place, u64), (Parcel, Option<Loan>)>,
    arrivals: u64,
    bytes: usize,
}

impl Inbox {
    pub(crate) fn hold(&self) {
        if !self.is_holding.swap(true, Ordering::AcqRel) {
            self.began_holding.notify_one();
        }
    }

    pub(crate) fn is_holding(&self) -> bool {
        self.is_holding.load(Ordering::Acquire)
    }

    /// Takes the parcel during a hold. Otherwise gives the parcel back, to be dispatched.
    pub(crate) fn intercept(&self, parcel: Parcel, loan: Option<Loan>) -> Option<(Parcel, Option<Loan>)> {
        // The hold may end before the lock is taken.
        let held = self.is_holding().then(|| self.held.lock()).filter(|_| self.is_holding());
        let Some(mut held) = held else { return Some((parcel, loan)) };

        held.add(parcel, loan);
        if held.bytes >= HELD_BYTES_MAX {
            self.set_full(true);
        }
        None
    }

    pub(crate) async fn until_hold(&self) {
        self.began_holding.notified().await;
    }

    /// To be awaited after each batch of parcels.
    pub(crate) async fn until_room(&self) {
        if self.is_holding() {
            // Boxed, since each idle connection would otherwise carry the room for it.
            Box::pin(self.until_full_is(false)).await;
        }
    }

    pub(crate) async fn until_full_is(&self, wanted: bool) {
        let _ = self.is_full.subscribe().wait_for(|is_full| *is_full == wanted).await;
    }

    pub(crate) fn set_full(&self, wanted: bool) {
        self.is_full.send_if_modified(|is_full| std::mem::replace(is_full, wanted) != wanted);
    }

    /// The oldest parcel. Without a parcel, the inbox stops holding.
    pub(crate) fn pop_or_open(&self) -> Option<(Parcel, Option<Loan>)> {
        let mut held = self.held.lock();
        let Some((_, (parcel, loan))) = held.parcels.pop_first() else {
            self.is_holding.store(false, Ordering::Release);
            self.set_full(false);
            return None;
        };
        held.bytes -= parcel.bytes();
        Some((parcel, loan))
    }
}

impl HeldParcels {
    /// A parcel without a stamp follows all others.
    fn add(&mut self, parcel: Parcel, loan: Option<Loan>) {
        let last = self.parcels.last_key_value().map_or((0, 0), |((place, _), _)| *place);
        let place = match parcel.stamp {
            Some(stamp) if Bug::MergedByAcceptance.is_back() => (0, stamp.index),
            Some(stamp) => (stamp.routed_at, stamp.index),
            None => last,
        };

        self.arrivals += 1;
        self.bytes += parcel.bytes();
        self.parcels.insert((place, self.arrivals), (parcel, loan));
    }
}
