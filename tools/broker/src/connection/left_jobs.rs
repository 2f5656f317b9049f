//! Passes on the unsent jobs of the groups that a connected client has left. A job that no connected member takes is sent to the client.
//!
//! The connection moves its queued jobs itself, between its rounds. Another task could move a job that a round is sending.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::attachment::Attachment;
use super::subscriptions::Subscriptions;
use crate::bugs::Bug;
use crate::clients::jobs::{Job, Leaver};
use crate::mqtt::message::Delivery;
use crate::mqtt::reason::Reason;
use crate::mqtt::topic::Filter;
use crate::publish::hand_over::{JobKeeper, StoredJobs, move_stored};
use crate::status::Quorum;
use crate::store::messages::{self, Write};
use crate::store::tables::Queued;

/// A publisher that has not seen the UNSUBSCRIBE yet may still queue a job. So the queue is searched again after this pause,
/// and then after pauses that double.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
/// The searches end when the pause has reached this length, and no job is left.
const LAST_PAUSE: Duration = Duration::from_secs(32);
/// The longest pause while jobs wait for a member.
const WAITING_PAUSE_MAX: Duration = Duration::from_secs(2);

/// Empty while no search is planned.
pub(super) struct LeftJobs(Option<Box<QueueSearch>>);

struct QueueSearch {
    due_at: Instant,
    next_pause: Duration,
    /// The `index` and the `serial` of the jobs that the last search has offered to the members.
    offered: BTreeSet<(u64, u64)>,
}

impl LeftJobs {
    /// A resumed session may have left a group in an earlier connection, so its queue is searched once.
    pub(super) fn new(of: &Attachment<'_>) -> Self {
        let search =
            || QueueSearch { due_at: Instant::now(), next_pause: LAST_PAUSE, offered: BTreeSet::new() };
        Self(of.durable.map(|_| Box::new(search())))
    }

    /// To be called when the client has left the group.
    pub(super) fn note_unsubscribed(&mut self, of: &Attachment<'_>, share: &Filter) {
        if Bug::LeftJobsKept.is_back() {
            return;
        }

        let jobs = of.client.mailbox.take_letters_of(share).into_iter().filter_map(|letter| {
            let leaver = Leaver { client: Arc::clone(&of.client), terms: letter.delivery.terms.clone() };
            Some(Job { leaver: Some(Box::new(leaver)), ..letter.into_job()? })
        });
        of.broker.counters.messages_dropped.add(Reason::NoMember, of.broker.orphans.add(jobs.collect()));

        if of.durable.is_some() {
            self.search_now();
        }
    }

    /// Whether the first message of the queue must be offered to its group before the client may get it.
    pub(super) fn holds_back(
        &mut self,
        subscriptions: &Subscriptions,
        row: &Queued,
        delivery: &Delivery,
    ) -> bool {
        let is_due = is_left(subscriptions, delivery)
            && self.0.as_ref().is_none_or(|search| !search.offered.contains(&(row.index, row.serial)));
        if is_due {
            self.search_now();
        }
        is_due
    }

    fn search_now(&mut self) {
        let offered = self.0.take().map(|search| search.offered).unwrap_or_default();
        self.0 = Some(Box::new(QueueSearch { due_at: Instant::now(), next_pause: FIRST_PAUSE, offered }));
    }

    pub(super) fn due_at(&self) -> Option<Instant> {
        self.0.as_ref().map(|search| search.due_at)
    }

    /// The round's writes must be committed: a job that the round has sent must have left the queue.
    pub(super) async fn pass_on(
        &mut self,
        of: &Attachment<'_>,
        subscriptions: &Subscriptions,
    ) -> Result<(), Reason> {
        let (Some(search), Some(session)) = (&mut self.0, of.durable) else { return Ok(()) };
        if of.broker.status.quorum() != Quorum::Present {
            search.due_at = Instant::now() + FIRST_PAUSE;
            return Ok(());
        }

        let mut jobs = Vec::new();
        search.offered.clear();
        messages::each_queued(
            &of.broker.node.view()?,
            session,
            usize::MAX,
            |key @ (_, index, serial), delivery| {
                if is_left(subscriptions, &delivery)
                    && let Some(share) = delivery.share
                {
                    search.offered.insert((index, serial));
                    jobs.push((Job::new(delivery.message, share, None), Write::Dequeue(key)));
                }
            },
        )?;

        if jobs.is_empty() && search.next_pause >= LAST_PAUSE {
            self.0 = None;
            return Ok(());
        }
        let pause =
            if jobs.is_empty() { search.next_pause } else { search.next_pause.min(WAITING_PAUSE_MAX) };
        (search.due_at, search.next_pause) = (Instant::now() + pause, 2 * pause);

        let jobs = StoredJobs { keeper: JobKeeper::Connected(of.channel.clone()), jobs };
        match move_stored(of.broker, of.durable_tables(), jobs).await {
            // A move may still be committed, so this connection must not send its jobs.
            Err(Reason::Unavailable) => Err(Reason::Unavailable),
            // A refused move has left its jobs in the queue.
            _ => Ok(()),
        }
    }
}

fn is_left(subscriptions: &Subscriptions, delivery: &Delivery) -> bool {
    delivery.share.as_ref().is_some_and(|share| !subscriptions.contains(share))
        && !Bug::LeftJobsKept.is_back()
}
