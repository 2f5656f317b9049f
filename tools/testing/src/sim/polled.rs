//! Calls that are dropped: a future that is polled a limited number of times.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

/// Polls a future at most `polls_max` times; `None` if it was dropped then.
pub async fn polled<F: Future>(future: F, polls_max: u64) -> Option<F::Output> {
    let (mut future, mut left) = (pin!(future), polls_max);
    poll_fn(move |context| {
        left = left.saturating_sub(1);
        match future.as_mut().poll(context) {
            Poll::Ready(output) => Poll::Ready(Some(output)),
            Poll::Pending if left == 0 => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
        }
    })
    .await
}
