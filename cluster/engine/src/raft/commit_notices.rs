//! When a follower is told of a commit; see decision 0041.
//!
//! After each commit openraft sends a *notice*: an append without entries, which only carries the commit index. In a streak of
//! writes the next entry carries that index too. So the notice is held for a moment then, unless the follower waits for it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Waker;
use std::time::{Duration, Instant};

use futures::task::AtomicWaker;

/// How long a notice is held. tokio's timers add up to a millisecond.
///
/// `cargo xtask cost` sets the variable for its build, because no write under callgrind follows within a millisecond.
pub(super) const HOLD: Duration =
    Duration::from_millis(if option_env!("TABULARAFT_COUNTED").is_some() { 500 } else { 1 });
/// A streak begins when this many entries in a row have followed a commit within [`HOLD`]. A gap counts as that many entries
/// against the streak, so few notices are held in vain.
pub(super) const STREAK_ENTRIES: u32 = 16;
/// A long streak outlasts this many gaps in a row, such as other processes cause.
const STREAK_GAPS_MAX: u32 = 4;
/// A gap of this length ends any streak.
pub(super) const PAUSE: Duration = HOLD.saturating_mul(20);

/// The log index that a follower waits for, as its calls to the leader show.
#[derive(Default)]
pub(super) struct AwaitedIndex {
    index: AtomicU64,
    /// The task that holds a notice for the follower.
    holder: AtomicWaker,
}

impl AwaitedIndex {
    pub(super) fn get(&self) -> u64 {
        self.index.load(Ordering::Acquire)
    }

    pub(super) fn raise(&self, index: u64) {
        if self.index.fetch_max(index, Ordering::AcqRel) < index {
            self.holder.wake();
        }
    }

    /// If the answer is no, the next rise wakes the task.
    pub(super) fn is_above(&self, index: u64, task: &Waker) -> bool {
        if self.get() <= index {
            self.holder.register(task);
        }
        // After the registration, so that no rise is missed.
        self.get() > index
    }
}

/// Whether entries follow commits closely.
#[derive(Default)]
pub(super) struct WriteStreak {
    close_entries: u32,
    /// `None` once an entry has followed the last notice.
    notice_at: Option<Instant>,
}

impl WriteStreak {
    pub(super) fn is_running(&self) -> bool {
        self.close_entries >= STREAK_ENTRIES
    }

    pub(super) fn note_notice(&mut self, now: Instant) {
        self.notice_at = Some(now);
    }

    pub(super) fn note_entries(&mut self, now: Instant) {
        let Some(notice_at) = self.notice_at.take() else { return };

        self.close_entries = match now - notice_at {
            gap if gap < HOLD => (self.close_entries + 1).min((1 + STREAK_GAPS_MAX) * STREAK_ENTRIES),
            gap if gap < PAUSE => self.close_entries.saturating_sub(STREAK_ENTRIES),
            _ => 0,
        };
    }
}
