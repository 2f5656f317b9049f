//! The last step of a message: into the mailboxes of this node's clients.

use std::sync::Arc;

use crate::broker::Broker;
use crate::bugs::Bug;
use crate::clients::client::Client;
use crate::clients::jobs::Loan;
use crate::clients::mailbox::{Dropped, Letter};
use crate::mqtt::message::{Delivery, Terms};
use crate::mqtt::reason::Reason;
use crate::mqtt::stamp::Stamp;
use crate::routing::service::{Parcel, Recipients};

/// False if a member of a shared subscription is gone, has no room, or may not have the message.
pub(crate) fn dispatch(broker: &Broker, parcel: Parcel, loan: Option<Loan>) -> bool {
    Dispatch { broker, parcel: &parcel, loan, was_held: false, crowded: Vec::new() }.run()
}

/// As [`dispatch`], unless the inbox holds the parcel.
pub(crate) fn dispatch_or_hold(broker: &Broker, parcel: Parcel, loan: Option<Loan>) -> bool {
    broker.inbox.intercept(parcel, loan).is_none_or(|(parcel, loan)| dispatch(broker, parcel, loan))
}

/// For a parcel from the inbox. Returns the subscribers that should make room before the next parcel.
pub(super) fn dispatch_held(broker: &Broker, parcel: Parcel, loan: Option<Loan>) -> Vec<Arc<Client>> {
    let mut dispatch = Dispatch { broker, parcel: &parcel, loan, was_held: true, crowded: Vec::new() };
    if !dispatch.run() {
        // The sender was told that the job is taken.
        let dropped = broker.orphans.add(parcel.job().into_iter().collect());
        broker.counters.messages_dropped.add(Reason::NoMember, dropped);
    }
    dispatch.crowded
}

struct Dispatch<'a> {
    broker: &'a Broker,
    parcel: &'a Parcel,
    loan: Option<Loan>,
    was_held: bool,
    crowded: Vec<Arc<Client>>,
}

impl Dispatch<'_> {
    fn run(&mut self) -> bool {
        let Self { broker, parcel, was_held, .. } = *self;
        let message = &*parcel.message;
        let stamp = self.stamp();
        let is_overtaken = stamp.is_some_and(|stamp| broker.order.note_dispatched(message, stamp, was_held));

        match &parcel.to {
            Recipients::Subscribers => {
                for (client, terms) in broker.route_writer.subscribers().matching(message) {
                    self.deliver(client, terms, is_overtaken);
                }
                true
            }
            Recipients::Member(route) => {
                let subscribers = broker.route_writer.subscribers();
                let Some((client, options)) = subscribers.member(route) else { return false };
                broker.allows_reading(client, route.group.as_deref(), &message.topic)
                    && options.terms(message, &client.id).is_some_and(|terms| self.push(client, terms))
            }
            Recipients::Sessions(sessions) => {
                let mut is_taken = false;
                for (session, terms) in sessions {
                    let Some(client) = broker.clients.of_session(*session) else { continue };
                    is_taken |= self.deliver(&client, terms.clone(), is_overtaken);
                }
                is_taken
            }
        }
    }

    /// Jobs have no order.
    fn stamp(&self) -> Option<Stamp> {
        self.parcel.stamp.filter(|_| self.parcel.share.is_none())
    }

    fn deliver(&mut self, client: &Client, terms: Terms, is_overtaken: bool) -> bool {
        // A route stands for a whole broker, so an old message also finds clients that have connected since. They may
        // have read a newer retained message.
        let may_be_outdated = self.was_held || is_overtaken || self.parcel.message.retain;
        if may_be_outdated && self.stamp().is_some_and(|stamp| client.has_connected_after(stamp.index)) {
            return false;
        }

        if is_overtaken {
            self.broker.counters.messages_dropped.add(Reason::Overtaken, 1);
            client.mailbox.close(Reason::MessagesMissed);
            return false;
        }
        self.push(client, terms)
    }

    fn push(&mut self, client: &Client, terms: Terms) -> bool {
        let Self { broker, parcel, .. } = *self;
        let message = &parcel.message;
        let limits = &broker.config.limits;
        // The policy for slow consumers does not excuse what only the burst of a backlog pushes out.
        let must_fit = self.was_held && !client.mailbox.is_slow();

        let delivery = Delivery { message: Arc::clone(message), terms, share: parcel.share.clone() };
        let is_sorted = matches!(parcel.to, Recipients::Sessions(_))
            && !Bug::MailboxUnsorted.is_back()
            && !(self.was_held && Bug::MergedByAcceptance.is_back());
        let letter = Letter {
            delivery,
            after: parcel.after,
            stamp: self.stamp(),
            is_sorted,
            was_held: self.was_held,
            loan: self.loan.take(),
        };
        let (is_taken, Dropped { expired, by_policy }) = client.mailbox.push(letter, limits, &broker.clock);
        if expired > 0 {
            broker.counters.messages_dropped.add(Reason::Expired, expired);
        }
        if by_policy > 0 {
            broker.report_dropped(&client.id, message, Reason::SlowConsumer, by_policy);
        }

        if must_fit && (by_policy > 0 || !is_taken) {
            client.mailbox.close(Reason::MessagesMissed);
        } else if must_fit && client.mailbox.is_crowded(limits) {
            self.crowded.extend(broker.clients.get(&client.id));
        }
        is_taken
    }
}
