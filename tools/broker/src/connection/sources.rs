//! The order of the messages to one client. They come from its mailbox, its queue, and the retained messages.
//!
//! A letter says which queued messages it follows. A replay of retained messages follows all that waited when the client
//! subscribed, and precedes the rest. So no older message of a topic comes after a newer one, unless a broker has stopped
//! waiting for another broker. The [`ExitCheck`] finds that case.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use super::attachment::Attachment;
use super::exit_check::ExitCheck;
use super::left_jobs::LeftJobs;
use super::outbound::Outbound;
use super::subscriptions::{Mark, Subscriptions};
use super::wire::{DURABLE_BACKLOG_BYTES, Wire};
use crate::mqtt::message::{Delivery, Message};
use crate::mqtt::reason::Reason;
use crate::status::Quorum;
use crate::store::messages::{self, Write};
use crate::store::tables::Queued;

/// Messages of one round.
const STEPS_MAX: usize = 256;
/// A replay looks at this many queued messages for earlier values of its topics.
const LOOK_AHEAD_MAX: usize = 1_024;

/// Messages by topic, each with the logical time that orders it.
type Coming = HashMap<String, (u64, Arc<Message>)>;

pub(super) struct Sources {
    /// The queue in the store may have messages.
    pub(super) has_queued: bool,
    /// A letter waits until this node has applied more of the log.
    pub(super) is_behind: bool,
    pub(super) left_jobs: LeftJobs,
    exit: ExitCheck,
}

/// The front of a queue, as one round has read it.
struct Front {
    rows: VecDeque<Queued>,
    /// Set if nothing is queued below this logical time.
    empty_below: Option<u64>,
}

impl Front {
    /// All queued messages below this logical time are sent.
    fn sent_below(&self) -> u64 {
        self.rows.front().map(|row| row.index).or(self.empty_below).unwrap_or(0)
    }

    /// Of the first message.
    fn qos(&self) -> Option<u8> {
        Some(Delivery::from_field(&self.rows.front()?.delivery)?.terms.qos)
    }
}

impl Sources {
    pub(super) fn new(of: &Attachment<'_>) -> Self {
        Self { has_queued: true, is_behind: false, left_jobs: LeftJobs::new(of), exit: ExitCheck::default() }
    }

    /// Returns whether another round would send more.
    pub(super) fn send(
        &mut self,
        of: &Attachment<'_>,
        wire: &mut Wire<'_>,
        outbound: &mut Outbound,
        subscriptions: &mut Subscriptions,
        writes: &mut Vec<Write>,
    ) -> Result<bool, Reason> {
        self.is_behind = false;
        if wire.is_backlogged() {
            return Ok(true);
        }
        // A replay begins in this round, before the client's next packets change what is retained.
        self.has_queued |= subscriptions.replay_mark().is_some();
        let (mut queue, mut coming) = (self.read_queue(of, outbound.room())?, None);
        if !queue.rows.is_empty() {
            of.broker.hold_messages_after_stall();
        }
        // The inbox may hold letters that precede the queued messages.
        let is_queue_held = of.broker.inbox.is_holding();

        for _ in 0..STEPS_MAX {
            if wire.is_backlogged() {
                break;
            }
            // A durable session gets its messages of QoS 2 from these two sources only.
            if outbound.has_stale_ids() && (queue.qos() == Some(2) || subscriptions.replay_qos() == Some(2)) {
                outbound.release_stale_ids(of, wire, writes)?;
            }
            let (has_room, sent_below, replay) =
                (outbound.room() > 0, queue.sent_below(), subscriptions.replay_mark());
            let Mark { letters, index } = replay.unwrap_or(Mark { letters: u64::MAX, index: u64::MAX });
            let mut waits_for_queue = false;
            let letter = of.client.mailbox.pop_if(|number, letter| {
                waits_for_queue = letter.after > sent_below;
                let precedes_replay =
                    number < letters || letter.sorted_at().is_some_and(|time| time <= index);
                !waits_for_queue && precedes_replay && (has_room || letter.delivery.terms.qos == 0)
            });
            if let Some(letter) = letter {
                coming = None;
                if !subscriptions.is_outdated(&letter) {
                    self.exit.check_letter(of, &letter)?;
                    outbound.send(of, wire, letter.delivery, letter.loan, writes);
                }
            } else if has_room
                && sent_below < index
                && (waits_for_queue || replay.is_some() || !is_queue_held)
                && let Some(row) = queue.rows.pop_front()
            {
                coming = None;
                if let Some(delivery) = self.exit.open_queued(of, subscriptions, &row)? {
                    if self.left_jobs.holds_back(subscriptions, &row, &delivery) {
                        return Ok(true);
                    }
                    outbound.send(of, wire, delivery, None, writes);
                }
                writes.push(Write::Dequeue((row.session, row.index, row.serial)));
            } else if has_room && replay.is_some() && sent_below >= index {
                let coming = match &mut coming {
                    Some(messages) => messages,
                    None => coming.insert(first_coming(of, subscriptions, index)?),
                };
                let earlier = |topic: &str| coming.get(topic).map(|(_, message)| Arc::clone(message));
                if let Some(delivery) = subscriptions.replay_step(of, earlier, writes)? {
                    outbound.send(of, wire, delivery, None, writes);
                }
            } else if has_room
                && !self.has_queued
                && !waits_for_queue
                && let Some(delivery) = self.exit.next_repair(of, subscriptions)?
            {
                outbound.send(of, wire, delivery, None, writes);
            } else {
                // The queue is read again, unless it has messages that wait for room, or is known to be empty.
                let may_read = of.durable.is_some() && of.broker.status.quorum() == Quorum::Present;
                self.has_queued |= waits_for_queue || replay.is_some();
                self.is_behind = may_read && waits_for_queue && queue.empty_below.is_some();
                let is_unknown = queue.rows.is_empty() && queue.empty_below.is_none();
                return Ok(may_read && is_unknown && (waits_for_queue || (self.has_queued && has_room)));
            }
        }
        Ok(true)
    }

    fn read_queue(&mut self, of: &Attachment<'_>, room: usize) -> Result<Front, Reason> {
        let none = |empty_below| Ok(Front { rows: VecDeque::new(), empty_below });
        let Some(session) = of.durable else { return none(Some(u64::MAX)) };
        // Without room the first message only shows whether a letter may pass.
        let limit = room.min(STEPS_MAX).max(of.client.mailbox.len().min(1));
        match of.broker.status.quorum() {
            Quorum::Present if self.has_queued && limit > 0 => {}
            Quorum::Present | Quorum::Awaited => return none(None),
            // A queue needs writes. Under `serve-local` the letters do not wait for it.
            Quorum::Lost => return none(Some(u64::MAX)),
        }
        let view = of.broker.node.view()?;
        let rows = messages::queued(&view, session, limit, DURABLE_BACKLOG_BYTES as u64)?;
        self.has_queued = !rows.is_empty();
        Ok(Front { empty_below: rows.is_empty().then(|| view.logical_time()), rows: rows.into() })
    }
}

/// By topic, the first of the retained messages that have come since a subscription began and still wait. A replay sends
/// that one: the newest would be followed by older ones.
fn first_coming(
    of: &Attachment<'_>,
    subscriptions: &Subscriptions,
    since_index: u64,
) -> Result<Coming, Reason> {
    let mut first = Coming::new();
    let mut note = |position, Delivery { message, share, .. }: &Delivery| {
        if message.retain
            && share.is_none()
            && first.get(&message.topic).is_none_or(|(other, _)| position < *other)
        {
            first.insert(message.topic.clone(), (position, Arc::clone(message)));
        }
    };
    of.client.mailbox.each(|letter| {
        if !subscriptions.is_outdated(letter) {
            note(letter.after, &letter.delivery);
        }
    });
    if let Some(session) = of.durable {
        messages::each_queued(
            &of.broker.node.view()?,
            session,
            LOOK_AHEAD_MAX,
            |(_, index, _), delivery| {
                if index >= since_index {
                    note(index, &delivery);
                }
            },
        )?;
    }
    Ok(first)
}
