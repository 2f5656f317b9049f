//! The subscriptions of one client, and the retained messages that it has yet to get for them.

use std::collections::VecDeque;
use std::sync::Arc;

use tabularaft::ReadError;

use super::attachment::Attachment;
use super::left_jobs::LeftJobs;
use crate::clients::mailbox::Letter;
use crate::metrics::Incident;
use crate::mqtt::message::{Delivery, Message, Options, Terms, from_field, to_field};
use crate::mqtt::packet::{SendRetained, SubscribeRequest};
use crate::mqtt::reason::Reason;
use crate::mqtt::stamp::Stamp;
use crate::mqtt::topic::{self, Filter};
use crate::runtime::IteratedMap;
use crate::store::messages::Write;
use crate::store::retained;
use crate::store::tables::{Retained, Subscription};

const NO_SUBSCRIPTION_EXISTED: u8 = 0x11;
const UNSPECIFIED_ERROR: u8 = 0x80;

pub(super) struct Subscriptions {
    filters: IteratedMap<Filter, FilterState>,
    /// The log index of the last SUBACK.
    all_routed_from: u64,
    /// One for each filter at most.
    replays: VecDeque<Replay>,
}

struct FilterState {
    options: Options,
    /// The log index from which all brokers route to the filter; `None` until its SUBACK.
    routed_from: Option<u64>,
    /// Only for a durable session.
    last_replay: Option<Box<LastReplay>>,
}

/// Finds the messages that a replay has passed: they were committed before its SUBACK, and queued after its mark.
struct LastReplay {
    mark: Mark,
    /// A log index; `None` until the SUBACK.
    acknowledged_at: Option<u64>,
}

/// What had come for a client when it subscribed.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    /// The number of its letters.
    pub(super) letters: u64,
    /// Its queued messages are below this logical time, and its sorted letters are not above.
    pub(super) index: u64,
}

/// A position among the retained messages. They are read as the client takes them, so their number needs no limit.
struct Replay {
    filter: Filter,
    options: Options,
    mark: Mark,
    from: String,
    to: String,
    /// The position in the subscription's record, from which the next connection of a durable session continues.
    stored_from: Option<String>,
}

impl Subscriptions {
    pub(super) fn new(of: &Attachment<'_>, stored: Vec<Subscription>) -> Self {
        let (mut filters, mut replays) = (IteratedMap::default(), VecDeque::new());
        for Subscription { pattern, group, options, replay_from, .. } in stored {
            let filter = Filter { pattern, group };
            if let Some((from, options)) = replay_from.zip(from_field(&options)) {
                replays.push_back(Replay {
                    stored_from: Some(from.clone()),
                    ..Replay::new(of, filter.clone(), options, from)
                });
            }
            filters.insert(
                filter,
                FilterState {
                    options: from_field(&options).unwrap_or_default(),
                    routed_from: Some(0),
                    last_replay: None,
                },
            );
        }
        Self { filters, all_routed_from: 0, replays }
    }

    /// Returns the codes for the SUBACK. A filter that is repeated counts each time, since each time it is written.
    pub(super) fn add_all(
        &mut self,
        of: &Attachment<'_>,
        requests: &[SubscribeRequest],
        can_write: bool,
        writes: &mut Vec<Write>,
    ) -> Vec<u8> {
        let allowed = requests.iter().take(of.broker.config.limits.subscriptions_max as usize);
        let mut codes: Vec<_> = allowed.map(|request| self.add(of, request, can_write, writes)).collect();
        of.broker.counters.subscribes_refused.add(Reason::SubscriptionLimit, requests.len() - codes.len());
        codes.resize(requests.len(), Reason::SubscriptionLimit.code());
        codes
    }

    fn add(
        &mut self,
        of: &Attachment<'_>,
        request: &SubscribeRequest,
        can_write: bool,
        writes: &mut Vec<Write>,
    ) -> u8 {
        let (filter, mut options) = match self.check(of, &request.filter, can_write) {
            Ok(filter) => (filter, request.options),
            Err(reason) => {
                of.broker.counters.subscribes_refused.add(reason, 1);
                of.broker.incidents.log(Incident::SubscribeRefused, reason, &of.client.party());
                let is_hidden = reason == Reason::NotAuthorized && of.broker.config.acl.hide_subscribe_reason;
                return if is_hidden { UNSPECIFIED_ERROR } else { reason.code() };
            }
        };
        if of.is_bridge {
            (options.no_local, options.retain_as_published) = (filter.group.is_none(), true);
        }
        let is_new = !self.filters.contains_key(&filter);
        let state = self.filters.entry(filter.clone()).or_insert(FilterState {
            options,
            routed_from: (!can_write).then_some(0),
            last_replay: None,
        });
        state.options = options;
        let wants_retained = request.send_retained == SendRetained::Always
            || (request.send_retained == SendRetained::IfNew && is_new);
        let under_way =
            if is_new { None } else { self.replays.iter().position(|replay| replay.filter == filter) };
        let replay_from = match under_way.and_then(|at| self.replays.remove(at)) {
            _ if wants_retained && filter.group.is_none() => Some(topic::span(&filter.pattern).0),
            under_way => under_way.map(|replay| replay.from),
        };
        let mut replay = replay_from.map(|from| Replay::new(of, filter.clone(), options, from));
        if of.durable.is_some() {
            if let Some(Replay { mark, .. }) = replay {
                state.last_replay = Some(Box::new(LastReplay { mark, acknowledged_at: None }));
            }
            // Most filters have no retained messages. They need no second write that ends their replay.
            let stored = replay.as_mut().filter(|replay| !matches!(replay.first(of), Ok(None)));
            writes.extend(subscribe(of, &filter, options, stored.map(Replay::store)));
        } else {
            of.broker.route_writer.change(|subscribers| subscribers.insert(&filter, &of.client, options));
        }
        self.replays.extend(replay);
        options.qos
    }

    fn check(&self, of: &Attachment<'_>, text: &str, can_write: bool) -> Result<Filter, Reason> {
        let limits = &of.broker.config.limits;
        match Filter::parse(text).filter(|_| topic::is_within_limits(text, limits.topic_bytes_max.into())) {
            None => Err(Reason::FilterInvalid),
            Some(filter)
                if !of.broker.allows_reading(&of.client, filter.group.as_deref(), &filter.pattern) =>
            {
                Err(Reason::NotAuthorized)
            }
            Some(filter)
                if self.filters.len() >= limits.subscriptions_max as usize
                    && !self.filters.contains_key(&filter) =>
            {
                Err(Reason::SubscriptionLimit)
            }
            Some(filter) if !can_write && (of.durable.is_some() || filter.group.is_some()) => {
                Err(Reason::Unavailable)
            }
            Some(filter) => Ok(filter),
        }
    }

    /// Returns the code for the UNSUBACK.
    pub(super) fn remove(
        &mut self,
        of: &Attachment<'_>,
        text: &str,
        left_jobs: &mut LeftJobs,
        writes: &mut Vec<Write>,
    ) -> u8 {
        let Some(filter) = Filter::parse(text) else { return Reason::FilterInvalid.code() };
        if self.filters.remove(&filter).is_none() {
            return NO_SUBSCRIPTION_EXISTED;
        }
        self.replays.retain(|replay| replay.filter != filter);
        match of.durable {
            Some(session) => {
                writes.push(Write::Unsubscribe((filter.pattern.clone(), session, filter.group.clone())))
            }
            None => of.broker.route_writer.change(|subscribers| subscribers.remove(&filter, &of.client)),
        }

        // This comes last, so that the jobs do not return to the mailbox.
        if filter.group.is_some() {
            left_jobs.note_unsubscribed(of, &filter);
        }
        0
    }

    /// Removes those that end with the connection.
    pub(super) fn end(&self, of: &Attachment<'_>) {
        for filter in self.filters.keys().filter(|_| of.durable.is_none()) {
            of.broker.route_writer.change(|subscribers| subscribers.remove(filter, &of.client));
        }
    }

    /// To be called when the new subscriptions are routed, and before their replays begin.
    pub(super) fn note_routed(&mut self, log_index: u64) {
        for FilterState { routed_from, last_replay, .. } in self.filters.values_mut() {
            routed_from.get_or_insert(log_index);
            if let Some(replay) = last_replay {
                replay.acknowledged_at.get_or_insert(log_index);
            }
        }
        self.all_routed_from = log_index;
    }

    /// Whether the letter is a retained message from before the subscriptions that match it. Such a message has come by the
    /// route of another client, and its successor may have found no route. The replay has the current message.
    pub(super) fn is_outdated(&self, letter: &Letter) -> bool {
        let retained_at = letter.stamp.filter(|_| letter.delivery.message.retain).map(|stamp| stamp.index);
        let Some(retained_at) = retained_at.filter(|at| *at < self.all_routed_from) else {
            return false;
        };
        !self
            .matching(&letter.delivery.message)
            .any(|state| state.routed_from.is_some_and(|from| from <= retained_at))
    }

    /// Whether a replay may have had a newer retained message than this queued message.
    pub(super) fn is_passed_by_replay(&self, message: &Message, stamp: Stamp) -> bool {
        let mut replays = self.matching(message).filter_map(|state| state.last_replay.as_ref());
        message.retain
            && stamp.index <= self.all_routed_from
            && replays.any(|replay| {
                Some(stamp.index) <= replay.acknowledged_at && stamp.routed_at > replay.mark.index
            })
    }

    /// Of a subscription that wants the message.
    pub(super) fn terms(&self, message: &Message, client: &str) -> Option<Terms> {
        self.matching(message).find_map(|state| state.options.terms(message, client))
    }

    fn matching(&self, message: &Message) -> impl Iterator<Item = &FilterState> {
        let unshared = self.filters.iter().filter(|(filter, _)| filter.group.is_none());
        unshared.filter(|(filter, _)| topic::covers(&filter.pattern, &message.topic)).map(|(_, state)| state)
    }

    pub(super) fn contains(&self, filter: &Filter) -> bool {
        self.filters.contains_key(filter)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.filters.is_empty()
    }

    /// That of the next replay, if there is one.
    pub(super) fn replay_mark(&self) -> Option<Mark> {
        self.replays.front().map(|replay| replay.mark)
    }

    /// The highest QoS that the next message of a replay can have.
    pub(super) fn replay_qos(&self) -> Option<u8> {
        self.replays.front().map(|replay| replay.options.qos)
    }

    /// Looks at one retained message, and returns it if it matches. An `earlier` one of its topic takes its place.
    pub(super) fn replay_step(
        &mut self,
        of: &Attachment<'_>,
        earlier: impl FnOnce(&str) -> Option<Arc<Message>>,
        writes: &mut Vec<Write>,
    ) -> Result<Option<Delivery>, Reason> {
        let Some(replay) = self.replays.front_mut() else { return Ok(None) };
        let Some(row) = replay.first(of)? else {
            if replay.stored_from.is_some() {
                writes.extend(subscribe(of, &replay.filter, replay.options, None));
            }
            self.replays.pop_front();
            self.replays.shrink_to(2 * self.replays.len());
            return Ok(None);
        };
        let matches = topic::covers(&replay.filter.pattern, &row.topic) && !retained::is_tombstone(&row);
        let message = matches.then(|| earlier(&row.topic).or_else(|| from_field(&row.message))).flatten();
        replay.from = row.topic + "\0";
        Ok(message.filter(|message| !message.payload.is_empty()).and_then(|message| {
            let terms = Terms { retain: true, ..replay.options.terms(&message, &of.client.id)? };
            Some(Delivery { message, terms, share: None })
        }))
    }

    /// A durable session stores how far it has come, together with the messages that it has sent.
    pub(super) fn store_replay(&mut self, of: &Attachment<'_>, writes: &mut Vec<Write>) {
        if let Some(replay) = self.replays.front_mut()
            && replay.stored_from.as_ref().is_some_and(|stored| *stored != replay.from)
        {
            let from = replay.store();
            writes.extend(subscribe(of, &replay.filter, replay.options, Some(from)));
        }
    }
}

impl Replay {
    fn new(of: &Attachment<'_>, filter: Filter, options: Options, from: String) -> Self {
        let letters = of.client.mailbox.arrivals();
        let index = of.broker.node.view().map_or(0, |view| view.logical_time());
        let mark = Mark { letters, index };
        Self { to: topic::span(&filter.pattern).1, filter, options, mark, from, stored_from: None }
    }

    fn first(&self, of: &Attachment<'_>) -> Result<Option<Retained>, ReadError> {
        retained::first(&of.broker.node, &self.from, &self.to)
    }

    /// Returns the position, for the caller to write.
    fn store(&mut self) -> String {
        self.stored_from.insert(self.from.clone()).clone()
    }
}

/// `None` for a transient session.
fn subscribe(
    of: &Attachment<'_>,
    filter: &Filter,
    options: Options,
    replay_from: Option<String>,
) -> Option<Write> {
    let (session, Filter { pattern, group }, client) =
        (of.durable?, filter.clone(), of.channel.client.clone());
    Some(Write::Subscribe(Subscription {
        pattern,
        session,
        group,
        client,
        options: to_field(&options),
        replay_from,
    }))
}
