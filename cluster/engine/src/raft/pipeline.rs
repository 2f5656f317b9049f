//! The appends to one follower: sent in order, several at a time, and answered in order.
//!
//! After each commit openraft sends an append without entries, which only carries the commit index. For a caller that writes again
//! at once, the next append carries it too. Such an append is therefore held back for a moment while entries follow each other
//! closely, and left out if another one comes.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use futures::{FutureExt, Stream, StreamExt};
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use tokio::time::Sleep;

use super::types::TypeConfig;
use crate::base::runtime;
use crate::base::send_window::{SendLimits, SendWindow, WindowPlace};

type Request = AppendEntriesRequest<TypeConfig>;
/// Resolves once the request has left, to the future of its answer.
type Sending<A> = BoxFuture<'static, BoxFuture<'static, A>>;

/// Each entry in flight may take two appends: for itself, and for its commit.
const APPENDS_IN_FLIGHT: SendLimits = SendLimits { messages_min: 8, messages_max: 128, bytes_max: 8 << 20 };
/// How long a commit index is held back. tokio's timers add up to a millisecond.
const HOLD: Duration = Duration::from_millis(1);
/// Commits are held back after this many in a row were followed by an entry within that time.
const STREAK: u32 = 16;
/// The same after one of the first [`STREAK`] commits was held back in vain. The next write may have waited for the follower, as
/// that of a caller on the follower does. A miss after more commits is only a pause of the callers.
const STREAK_AFTER_MISS: u32 = 512;

/// The answers to the requests. They end with the first that is no complete success; openraft then starts a new stream.
pub(super) fn answers<T, E, F>(
    requests: impl Stream<Item = Request> + Unpin,
    send: impl FnMut(Request) -> Sending<Result<Result<T, E>, F>>,
) -> impl Stream<Item = Result<Result<T, E>, F>> {
    let pipeline = Pipeline {
        requests: Some(requests),
        send,
        sending: None,
        in_flight: VecDeque::new(),
        window: SendWindow::new(APPENDS_IN_FLIGHT),
        held: None,
        timer: None,
        pace: Pace::default(),
    };
    futures::stream::unfold(Some(pipeline), |pipeline| async {
        let mut pipeline = pipeline?;
        let answer = poll_fn(|context| pipeline.poll_answer(context)).await?;
        let continues = matches!(answer, Ok(Ok(_)));
        Some((answer, continues.then_some(pipeline)))
    })
}

struct Pipeline<R, S, A> {
    /// `None` after the last one.
    requests: Option<R>,
    send: S,
    sending: Option<(Sending<A>, WindowPlace)>,
    in_flight: VecDeque<(BoxFuture<'static, A>, WindowPlace)>,
    window: SendWindow,
    /// A request without entries, and when it has to leave.
    held: Option<(Request, Instant)>,
    /// It is left running from one held request to the next, because a new timer may have to wake a thread.
    timer: Option<Pin<Box<Sleep>>>,
    pace: Pace,
}

impl<R: Stream<Item = Request> + Unpin, S: FnMut(Request) -> Sending<A>, A> Pipeline<R, S, A> {
    fn poll_answer(&mut self, context: &mut Context<'_>) -> Poll<Option<A>> {
        // An answer comes first: a poll of openraft's requests costs far more, and the caller polls again at once.
        if let Poll::Ready(answer) = self.poll_oldest(context) {
            return Poll::Ready(Some(answer));
        }

        let was_idle = self.in_flight.is_empty();
        let has_sent_all = self.poll_send(context).is_ready();
        if has_sent_all && self.in_flight.is_empty() {
            return Poll::Ready(None);
        }
        if was_idle { self.poll_oldest(context).map(Some) } else { Poll::Pending }
    }

    /// Pending, too, while nothing is in flight.
    fn poll_oldest(&mut self, context: &mut Context<'_>) -> Poll<A> {
        let Some((oldest, place)) = self.in_flight.front_mut() else { return Poll::Pending };
        let answer = ready!(oldest.poll_unpin(context));
        self.window.give_back(*place, true);
        self.in_flight.pop_front();
        Poll::Ready(answer)
    }

    /// Sends what may be sent. Ready after the last request.
    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<()> {
        loop {
            if let Some((sending, place)) = &mut self.sending {
                self.in_flight.push_back((ready!(sending.poll_unpin(context)), *place));
                self.sending = None;
            }
            if !self.window.has_place() {
                // The oldest answer wakes the task.
                return Poll::Pending;
            }
            let Some(request) = ready!(self.poll_request(context)) else { return Poll::Ready(()) };
            let place = self.window.take_place(payload_bytes(&request));
            self.sending = Some(((self.send)(request), place));
        }
    }

    /// The next request to send.
    fn poll_request(&mut self, context: &mut Context<'_>) -> Poll<Option<Request>> {
        while let Some(Poll::Ready(request)) = self.requests.as_mut().map(|all| all.poll_next_unpin(context))
        {
            let Some(request) = request else {
                self.requests = None;
                break;
            };
            let (now, due) = (runtime::now(), self.held.take().map(|(_, due)| due));
            if !self.pace.holds(request.entries.is_empty(), now) {
                return Poll::Ready(Some(request));
            }
            self.held = Some((request, due.unwrap_or(now + HOLD)));
        }
        if self.requests.is_some() {
            let Some((_, due)) = self.held else { return Poll::Pending };
            let timer = self.timer.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(due.into())));
            loop {
                ready!(timer.poll_unpin(context));
                if timer.deadline() >= due.into() {
                    break;
                }
                timer.as_mut().reset(due.into());
            }
            self.pace.note_miss();
        }
        Poll::Ready(self.held.take().map(|(request, _)| request))
    }
}

fn payload_bytes(request: &Request) -> usize {
    let sizes = request.entries.iter().map(|entry| match &entry.payload {
        EntryPayload::Normal(batch) => batch.0.len(),
        _ => 0,
    });
    sizes.sum()
}

/// How closely entries follow commits.
struct Pace {
    /// How many more have to follow closely before a commit is held back.
    needed: u32,
    /// How many held commits an entry has followed closely since the last miss.
    hits: u32,
    /// When the last request came, if it had no entries.
    committed_at: Option<Instant>,
}

impl Default for Pace {
    fn default() -> Self {
        Self { needed: STREAK, hits: 0, committed_at: None }
    }
}

impl Pace {
    /// Notes a request, and says whether it is held back.
    fn holds(&mut self, is_empty: bool, now: Instant) -> bool {
        if is_empty {
            self.committed_at = Some(now);
        } else if let Some(at) = self.committed_at.take() {
            self.hits = self.hits.saturating_add((self.needed == 0 && now < at + HOLD).into());
            self.needed =
                if now < at + HOLD { self.needed.saturating_sub(1) } else { self.needed.max(STREAK) };
        }
        is_empty && self.needed == 0
    }

    /// A commit was held back, and no entry came.
    fn note_miss(&mut self) {
        let needed = if self.hits < STREAK { STREAK_AFTER_MISS } else { STREAK };
        *self = Self { needed, ..Self::default() };
    }
}

#[cfg(test)]
mod tests {
    use futures::channel::mpsc;
    use futures::future::ready;
    use tabularaft_store::Position;

    use super::*;
    use crate::raft::types::{Entry, EntryPayload, Vote, log_id};

    /// A follower that answers with the number of entries, and its leader.
    struct Link {
        requests: mpsc::Sender<Request>,
        answers: futures::stream::BoxStream<'static, Result<Result<usize, ()>, ()>>,
    }

    impl Link {
        fn new() -> Self {
            let (requests, waiting) = mpsc::channel(4);
            let send = |request: Request| ready(ready(Ok(Ok(request.entries.len()))).boxed()).boxed();
            Self { requests, answers: answers(waiting, send).boxed() }
        }

        /// Whether the request is sent at once.
        fn sends(&mut self, entries: usize) -> bool {
            let entry = |_| Entry { log_id: log_id(Position::new(1, 1)), payload: EntryPayload::Blank };
            let (vote, all) = (Vote::new(1, 1), (0..entries).map(entry).collect());
            self.requests
                .try_send(Request { vote, prev_log_id: None, entries: all, leader_commit: None })
                .unwrap();
            let answer = self.answers.next().now_or_never();
            answer.inspect(|answer| assert_eq!(*answer, Some(Ok(Ok(entries))))).is_some()
        }

        /// Of this many writes with a pause before each, how many have their commit sent.
        async fn commits_sent(&mut self, writes: u32, pause: Duration) -> u32 {
            let mut sent = 0;
            for _ in 0..writes {
                tokio::time::advance(pause).await;
                assert!(self.sends(1));
                sent += u32::from(self.sends(0));
            }
            sent
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_commit_that_an_entry_follows_closely_is_left_out() {
        assert_eq!(Link::new().commits_sent(100, HOLD / 10).await, STREAK);
        assert_eq!(Link::new().commits_sent(100, 2 * HOLD).await, 100);
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_commit_arrives_and_the_next_ones_are_not_held_back() {
        // The first caller waits for each commit on the follower. The second caller only pauses.
        for (writes, sent_at_once) in [(STREAK + 1, STREAK_AFTER_MISS), (100, STREAK)] {
            let mut link = Link::new();
            link.commits_sent(writes, HOLD / 10).await;
            let began = runtime::now();
            assert_eq!(link.answers.next().await, Some(Ok(Ok(0))));
            assert!(runtime::now() - began <= 2 * HOLD);
            assert_eq!(link.commits_sent(2 * STREAK_AFTER_MISS, HOLD / 10).await, sent_at_once);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_held_commit_is_sent_when_the_requests_end() {
        let mut link = Link::new();
        link.commits_sent(100, HOLD / 10).await;
        drop(link.requests);
        assert_eq!(link.answers.collect::<Vec<_>>().now_or_never(), Some(vec![Ok(Ok(0))]));
    }
}
