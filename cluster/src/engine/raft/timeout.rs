//! The timeouts that openraft puts around our futures, and a way for one of these to outlast its timeout.
//!
//! openraft gives up on a vote after its shortest election timeout, and has no setting for that alone. A vote
//! includes an fsync, which may take longer. A late vote does no harm: it counts only in its own term.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use tokio::time::Sleep;

thread_local! {
    /// Whether the future that a [`Timeout`] has just polled is waiting inside [`exempt`].
    static IS_EXEMPT: Cell<bool> = const { Cell::new(false) };
}

#[derive(Debug, thiserror::Error)]
#[error("the deadline has passed")]
pub(crate) struct Elapsed;

pub(crate) struct Timeout<F> {
    future: Pin<Box<F>>,
    timer: Pin<Box<Sleep>>,
}

impl<F> Timeout<F> {
    pub(super) fn new(timer: Sleep, future: F) -> Self {
        Self { future: Box::pin(future), timer: Box::pin(timer) }
    }
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        IS_EXEMPT.set(false);
        match self.future.as_mut().poll(context) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending if IS_EXEMPT.take() => Poll::Pending,
            Poll::Pending => self.timer.as_mut().poll(context).map(|()| Err(Elapsed)),
        }
    }
}

/// Waits for a future that has a deadline of its own. The enclosing [`Timeout`] does not expire meanwhile.
pub(super) async fn exempt<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|context| {
        let polled = future.as_mut().poll(context);
        IS_EXEMPT.set(polled.is_pending());
        polled
    })
    .await
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use crate::base::runtime::ms;

    #[tokio::test(start_paused = true)]
    async fn only_an_exempt_future_outlasts_its_timeout() {
        let plain = Timeout::new(sleep(ms(10)), sleep(ms(20)));
        let exempted = Timeout::new(sleep(ms(10)), exempt(sleep(ms(20))));
        assert!(matches!(tokio::join!(exempted, plain), (Ok(()), Err(Elapsed))));
    }
}
