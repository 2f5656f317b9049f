//! The memory that a node spends on the requests of clients, through HTTP and through its own port.
//!
//! A request holds at most one share while it waits for another, and then the first is of [`Part::Bodies`] and the second is not.
//! So no two requests wait for each other.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::JoinError;

use super::debug::impl_debug;
use super::runtime;

/// A client that neither sends nor reads for this long loses its share, if another waits for it.
const STALL: Duration = Duration::from_secs(3);
/// Pages that are read and converted at once. Bodies are converted one at a time, since a field of JSON becomes a tree.
const READERS: usize = 4;

/// The budget has parts, so that readers do not displace writers, and neither displaces the status.
#[derive(Clone, Copy, Debug)]
pub enum Part {
    /// What clients send.
    Bodies,
    /// Records that they read.
    Pages,
    /// Changes that they watch.
    Changes,
    /// The status, and other lists.
    Documents,
    /// The sorted keys of sets that are being scanned.
    Keys,
}

impl Part {
    const ALL: [Self; 5] = [Self::Bodies, Self::Pages, Self::Changes, Self::Documents, Self::Keys];

    const fn bytes(self) -> usize {
        match self {
            Self::Bodies => 48 << 20,
            Self::Pages => 32 << 20,
            Self::Changes | Self::Documents | Self::Keys => 16 << 20,
        }
    }

    /// Up to this size nothing waits and nothing is counted. The limits on concurrent requests bound these.
    pub const fn small(self) -> usize {
        match self {
            Self::Bodies => 4 << 10,
            _ => 32 << 10,
        }
    }

    /// What is larger than its part takes all of it, and so runs alone.
    fn counted(self, bytes: usize) -> usize {
        if bytes <= self.small() { 0 } else { bytes.min(self.bytes()) }
    }
}

/// Each waiter holds a receiver.
type Waiters = watch::Sender<()>;

pub struct Budget {
    /// What is free of each part, and who waits for it.
    parts: [(Arc<Semaphore>, Waiters); Part::ALL.len()],
    readers: Arc<Semaphore>,
    parser: Arc<Semaphore>,
}

impl Default for Budget {
    fn default() -> Self {
        let of = |permits| Arc::new(Semaphore::new(permits));
        Self {
            parts: Part::ALL.map(|part| (of(part.bytes()), Waiters::default())),
            readers: of(READERS),
            parser: of(1),
        }
    }
}

impl Budget {
    /// An empty share.
    pub fn share(&self, part: Part) -> Share {
        let (free, waiters) = self.parts.get(part as usize).expect("each part has its place");
        Share {
            part,
            waiters: waiters.clone(),
            held: Arc::clone(free).try_acquire_many_owned(0).expect("it is never closed"),
        }
    }

    pub fn used_bytes(&self) -> usize {
        Part::ALL
            .iter()
            .zip(&self.parts)
            .map(|(part, (free, _))| part.bytes() - free.available_permits())
            .sum()
    }

    /// Runs blocking work whose memory is not known in advance. Few run at once.
    pub async fn work<T: Send + 'static>(
        &self,
        part: Part,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let workers = if matches!(part, Part::Bodies) { &self.parser } else { &self.readers };
        let turn = Arc::clone(workers).acquire_owned().await;
        // The turn lasts until the result is taken, or until the work has ended if its caller has gone.
        runtime::blocking(move || (work(), turn)).await.map(|(done, _turn)| done)
    }
}

/// Bytes of the budget, until this is dropped.
pub struct Share {
    part: Part,
    held: OwnedSemaphorePermit,
    waiters: Waiters,
}

impl_debug!(Share, part);

impl Share {
    /// Changes the size, unless that would have to wait.
    pub fn try_resize(&mut self, bytes: usize) -> bool {
        let wanted = self.part.counted(bytes);
        let held = self.held.num_permits();
        if wanted <= held {
            drop(self.held.split(held - wanted));
            return true;
        }
        let more = Arc::clone(self.held.semaphore()).try_acquire_many_owned((wanted - held) as u32);
        more.map(|more| self.held.merge(more)).is_ok()
    }

    /// Gives back what it has, and waits for its turn at this size.
    ///
    /// # Cancel safety
    /// The share is empty if the future is dropped.
    pub async fn wait_for(&mut self, bytes: usize) {
        if self.try_resize(bytes) {
            return;
        }
        self.try_resize(0);
        let _waiting = self.waiters.subscribe();
        let taken = Arc::clone(self.held.semaphore()).acquire_many_owned(self.part.counted(bytes) as u32);
        self.held = taken.await.expect("it is never closed");
    }

    /// Whether nothing is counted for it.
    pub fn is_small(&self) -> bool {
        self.held.num_permits() == 0
    }

    /// Waits for a step of the client. `None`: the client has stalled while this memory is needed, so its request is to end.
    ///
    /// # Cancel safety
    /// As that of `step`.
    pub async fn unless_stalled<F: Future>(&self, step: F) -> Option<F::Output> {
        if self.is_small() {
            return Some(step.await);
        }
        let mut step = pin!(step);
        loop {
            let done = runtime::within(STALL, &mut step).await;
            if done.is_some() || self.waiters.receiver_count() > 0 {
                return done;
            }
        }
    }

    /// The bytes keep the share until their last part is dropped.
    #[doc(hidden)]
    pub fn attach(mut self, bytes: Vec<u8>) -> Bytes {
        self.try_resize(bytes.len());
        Bytes::from_owner(Counted { bytes, _share: self })
    }
}

struct Counted {
    bytes: Vec<u8>,
    _share: Share,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_stalled_client_keeps_its_share_only_until_another_needs_it() {
        let budget = Budget::default();
        let mut stalled = budget.share(Part::Pages);
        stalled.wait_for(usize::MAX).await;
        assert!(runtime::within(10 * STALL, stalled.unless_stalled(pending::<()>())).await.is_none());
        assert!(budget.share(Part::Pages).try_resize(100) && budget.share(Part::Bodies).try_resize(1 << 20));

        let mut next = budget.share(Part::Pages);
        assert!(!next.try_resize(1 << 20));
        tokio::join!(next.wait_for(1 << 20), async move { stalled.unless_stalled(pending::<()>()).await });
        let tail = next.attach(vec![0; 100_000]).split_off(99_999);
        assert_eq!(budget.used_bytes(), 100_000);
        drop(tail);
        assert_eq!(budget.used_bytes(), 0);
    }
}
