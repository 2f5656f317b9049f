//! The last step of a message: into the mailboxes of this node's clients.

use std::sync::Arc;

use crate::access::acl::Action;
use crate::broker::Broker;
use crate::clients::client::Client;
use crate::mqtt::message::{Delivery, Message};
use crate::mqtt::reason::Reason;
use crate::routing::service::Recipients;

/// False if a member of a shared subscription is gone, has no room, or may not have the message.
pub(crate) fn dispatch(broker: &Broker, message: &Arc<Message>, to: Recipients) -> bool {
    let limits = &broker.config.limits;
    let deliver = |client: &Client, terms| {
        let dropped = client.mailbox.push(Delivery { message: Arc::clone(message), terms }, limits);
        if dropped > 0 {
            broker.counters.messages_dropped.add(Reason::SlowConsumer, dropped);
        }
    };
    match to {
        Recipients::Subscribers => {
            for (client, terms) in broker.route_writer.subscribers().matching(message) {
                deliver(client, terms);
            }
            true
        }
        Recipients::Member(route) => {
            let subscribers = broker.route_writer.subscribers();
            let member = subscribers.member(&route).filter(|(client, _)| {
                client.mailbox.is_open(limits) && broker.allows(client, Action::Subscribe, &message.topic)
            });
            member
                .and_then(|(client, options)| {
                    options.terms(message, &client.id).map(|terms| deliver(client, terms))
                })
                .is_some()
        }
        Recipients::Sessions(sessions) => {
            for (session, terms) in sessions {
                if let Some(client) = broker.clients.of_session(session) {
                    deliver(&client, terms);
                }
            }
            true
        }
    }
}
