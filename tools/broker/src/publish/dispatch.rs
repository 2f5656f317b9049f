//! The last step of a message: into the mailboxes of this node's clients.

use std::sync::Arc;

use crate::broker::Broker;
use crate::clients::client::Client;
use crate::clients::jobs::Loan;
use crate::clients::mailbox::{Dropped, Letter};
use crate::mqtt::message::Delivery;
use crate::mqtt::reason::Reason;
use crate::routing::service::{Envelope, Parcel, Recipients};

/// False if a member of a shared subscription is gone, has no room, or may not have the message.
pub(crate) fn dispatch(broker: &Broker, parcel: Parcel, mut loan: Option<Loan>) -> bool {
    let Parcel { envelope: Envelope { message, to }, after, share } = parcel;
    let mut deliver = |client: &Client, terms| {
        let delivery = Delivery { message: Arc::clone(&message), terms, share: share.clone() };
        let letter = Letter { delivery, after, loan: loan.take() };
        let (is_taken, Dropped { expired, by_policy }) = client.mailbox.push(letter, &broker.config.limits);
        if expired > 0 {
            broker.counters.messages_dropped.add(Reason::Expired, expired);
        }
        if by_policy > 0 {
            broker.report_dropped(&client.id, &message, Reason::SlowConsumer, by_policy);
        }
        is_taken
    };
    match to {
        Recipients::Subscribers => {
            for (client, terms) in broker.route_writer.subscribers().matching(&message) {
                deliver(client, terms);
            }
            true
        }
        Recipients::Member(route) => {
            let subscribers = broker.route_writer.subscribers();
            let member = subscribers
                .member(&route)
                .filter(|(client, _)| broker.allows_reading(client, route.group.as_deref(), &message.topic));
            member.is_some_and(|(client, options)| {
                options.terms(&message, &client.id).is_some_and(|terms| deliver(client, terms))
            })
        }
        Recipients::Sessions(sessions) => {
            let mut is_taken = false;
            for (session, terms) in sessions {
                is_taken |= broker.clients.of_session(session).is_some_and(|client| deliver(&client, terms));
            }
            is_taken
        }
    }
}
