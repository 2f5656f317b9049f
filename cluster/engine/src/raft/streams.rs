//! The leader's streams of entries, which the adapter ends where openraft would not.

use std::sync::{Arc, Weak};

use futures::stream::{self, AbortHandle, Abortable};
use futures::{Stream, StreamExt};
use parking_lot::Mutex;
use tabularaft_schema::NodeId;

/// The open streams, each with its follower.
#[derive(Default)]
pub(super) struct Streams(Mutex<Vec<(NodeId, Weak<AbortHandle>)>>);

impl Streams {
    /// The answers of a follower. After [`Streams::end`] there is only `error`, upon which openraft decides again
    /// what that follower needs.
    pub(super) fn open<S: Stream>(
        &self,
        follower: NodeId,
        answers: S,
        error: fn() -> S::Item,
    ) -> impl Stream<Item = S::Item> + use<S> {
        let (handle, registration) = AbortHandle::new_pair();
        let handle = Arc::new(handle);
        let mut open = self.0.lock();
        open.retain(|(_, handle)| handle.strong_count() > 0);
        open.push((follower, Arc::downgrade(&handle)));
        let last = std::iter::once_with(move || handle.is_aborted().then(error)).flatten();
        Abortable::new(answers, registration).chain(stream::iter(last))
    }

    /// Ends the streams to these followers.
    pub(super) fn end(&self, is_ended: impl Fn(NodeId) -> bool) {
        let open = self.0.lock().clone();
        for (follower, handle) in open {
            if let Some(handle) = handle.upgrade().filter(|_| is_ended(follower)) {
                handle.abort();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_ended_stream_passes_on_no_answer_that_had_arrived() {
        let streams = Streams::default();
        let [ended, other] = [2, 3].map(|node| streams.open(node, stream::iter([Ok(7)]), || Err(())));
        streams.end(|node| node == 2);
        assert_eq!(ended.collect::<Vec<_>>().await, [Err(())]);
        assert_eq!(other.collect::<Vec<_>>().await, [Ok(7)]);
    }
}
