//! The appends to one follower: sent in order, several at a time, and answered in order.
//! The rules for holding an append without entries are in `commit_notices.rs`.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Instant;

use futures::future::BoxFuture;
use futures::{FutureExt, Stream, StreamExt};
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use tokio::time::Sleep;

use super::commit_notices::{AwaitedIndex, HOLD, WriteStreak};
use super::types::TypeConfig;
use crate::base::runtime;
use crate::base::send_window::{SendLimits, SendWindow, WindowPlace};

type Request = AppendEntriesRequest<TypeConfig>;
/// Resolves once the request has left, to the future of its answer.
type Sending<A> = BoxFuture<'static, BoxFuture<'static, A>>;

/// Each entry in flight may take two appends: for itself, and for its commit.
const APPENDS_IN_FLIGHT: SendLimits = SendLimits { messages_min: 8, messages_max: 128, bytes_max: 8 << 20 };

/// The answers to the requests. They end with the first that is no complete success; openraft then starts a new stream.
pub(super) fn answers<T, E, F>(
    requests: impl Stream<Item = Request> + Unpin,
    awaited: Arc<AwaitedIndex>,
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
        streak: WriteStreak::default(),
        awaited,
        applicable: 0,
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
    streak: WriteStreak,
    awaited: Arc<AwaitedIndex>,
    /// The index up to which the follower can apply what was sent.
    applicable: u64,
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
            let [last, committed] = last_and_committed(&request);
            self.applicable = last.min(committed);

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

            // Each request replaces a held notice, because the request carries at least that commit index.
            let due = self.held.take().map(|(_, due)| due);
            let now = runtime::now();
            if !request.entries.is_empty() {
                self.streak.note_entries(now);
                return Poll::Ready(Some(request));
            }

            self.streak.note_notice(now);
            if !self.streak.is_running() || self.awaited.get() > self.applicable {
                return Poll::Ready(Some(request));
            }
            self.held = Some((request, due.unwrap_or(now + HOLD)));
        }

        if self.requests.is_some() {
            ready!(self.poll_end_of_hold(context));
        }
        Poll::Ready(self.held.take().map(|(request, _)| request))
    }

    /// Pending, too, while no notice is held.
    fn poll_end_of_hold(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some((_, due)) = self.held else { return Poll::Pending };
        if self.awaited.is_above(self.applicable, context.waker()) {
            return Poll::Ready(());
        }

        let timer = self.timer.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(due.into())));
        loop {
            ready!(timer.poll_unpin(context));
            if timer.deadline() >= due.into() {
                return Poll::Ready(());
            }
            timer.as_mut().reset(due.into());
        }
    }
}

fn payload_bytes(request: &Request) -> usize {
    let sizes = request.entries.iter().map(|entry| match &entry.payload {
        EntryPayload::Normal(batch) => batch.0.len(),
        _ => 0,
    });
    sizes.sum()
}

/// The last entry that the follower has after this request, and the commit index that the request carries.
pub(super) fn last_and_committed(request: &Request) -> [u64; 2] {
    let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
    [last, request.leader_commit].map(|id| id.map_or(0, |id| id.index))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::channel::mpsc;
    use futures::future::ready;
    use tabularaft_store::Position;

    use super::*;
    use crate::raft::commit_notices::{PAUSE, STREAK_ENTRIES};
    use crate::raft::types::{Entry, EntryPayload, Vote, log_id};

    /// A follower that answers with the number of entries, and its leader.
    struct Link {
        requests: mpsc::Sender<Request>,
        last: u64,
        awaited: Arc<AwaitedIndex>,
        answers: futures::stream::BoxStream<'static, Result<Result<usize, ()>, ()>>,
    }

    impl Link {
        fn new() -> Self {
            let (requests, waiting) = mpsc::channel(4);
            let send = |request: Request| ready(ready(Ok(Ok(request.entries.len()))).boxed()).boxed();
            let awaited = Arc::default();
            Self { requests, last: 0, answers: answers(waiting, Arc::clone(&awaited), send).boxed(), awaited }
        }

        /// Whether the request is sent at once.
        fn sends(&mut self, entries: usize) -> bool {
            let before = Some(log_id(Position::new(1, self.last)));
            self.last += entries as u64;
            let entry =
                |_| Entry { log_id: log_id(Position::new(1, self.last)), payload: EntryPayload::Blank };
            let (vote, all) = (Vote::new(1, 1), (0..entries).map(entry).collect());
            self.requests
                .try_send(Request { vote, prev_log_id: before, entries: all, leader_commit: before })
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
        assert_eq!(Link::new().commits_sent(100, HOLD / 10).await, STREAK_ENTRIES);
        assert_eq!(Link::new().commits_sent(100, 2 * HOLD).await, 100);
    }

    #[tokio::test(start_paused = true)]
    async fn a_streak_outlasts_a_few_short_gaps_but_no_pause() {
        for (gaps, sent_at_once) in
            [(&[3 * HOLD; 4][..], 0), (&[3 * HOLD; 5], STREAK_ENTRIES), (&[PAUSE], STREAK_ENTRIES)]
        {
            let mut link = Link::new();
            link.commits_sent(100, HOLD / 10).await;

            let mut sent = 0;
            for gap in gaps {
                let began = runtime::now();
                assert_eq!(link.answers.next().await, Some(Ok(Ok(0))));
                assert!(runtime::now() - began <= 2 * HOLD);
                sent += link.commits_sent(1, *gap).await;
            }
            assert_eq!(sent + link.commits_sent(100, HOLD / 10).await, sent_at_once, "{gaps:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_that_waits_for_events_on_the_follower_is_seldom_delayed() {
        for writes_per_wait in [1, 2, 5, 30] {
            let mut link = Link::new();
            let mut delays = 0;
            for _ in 0..600 / writes_per_wait {
                link.commits_sent(writes_per_wait - 1, HOLD / 10).await;
                if link.commits_sent(1, HOLD / 10).await == 0 {
                    link.answers.next().await;
                    delays += 1;
                }
            }
            assert!(delays <= 600 / 16, "{delays} delays with {writes_per_wait} writes before each wait");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_gets_the_commits_at_once_that_it_waits_for() {
        let mut link = Link::new();
        link.commits_sent(100, HOLD / 10).await;

        link.awaited.raise(103);
        assert_eq!(link.commits_sent(100, HOLD / 10).await, 3);
    }

    #[tokio::test(start_paused = true)]
    async fn a_held_commit_leaves_when_the_follower_begins_to_wait() {
        let mut link = Link::new();
        link.commits_sent(100, HOLD / 10).await;
        let began = runtime::now();

        // The set polls its future again only after a wake-up.
        let mut waiting = futures::stream::FuturesUnordered::from_iter([link.answers.next()]);
        assert_eq!(waiting.next().now_or_never(), None);
        link.awaited.raise(100);
        assert_eq!((waiting.next().await, runtime::now()), (Some(Some(Ok(Ok(0)))), began));
    }

    #[tokio::test(start_paused = true)]
    async fn a_held_commit_is_sent_when_the_requests_end() {
        let mut link = Link::new();
        link.commits_sent(100, HOLD / 10).await;
        drop(link.requests);
        assert_eq!(link.answers.collect::<Vec<_>>().now_or_never(), Some(vec![Ok(Ok(0))]));
    }
}
