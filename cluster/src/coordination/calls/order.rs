//! The order of one caller's requests, also when some of them are sent again.
//!
//! Requests are numbered, and only the first of those that wait is sent. One that comes back without an answer takes its old
//! place. So that it is not overtaken meanwhile, a request waits briefly for earlier requests whose connection or
//! provider is gone. A *way* is one connection to one provider.

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::task::{Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::transport::Connection;

use super::route::Route;

#[derive(Default)]
pub(super) struct CallOrder(Mutex<State>);

#[derive(Default)]
struct State {
    newest: u64,
    newest_sent: u64,
    /// The requests that wait to be sent.
    waiting: BTreeMap<u64, Option<Waker>>,
    ways: Vec<Way>,
}

/// Requests that arrive in order, and wait for their replies.
struct Way {
    route: Route,
    /// `None` within the node.
    connection: Option<Connection>,
    sent: BTreeSet<u64>,
    /// Nothing waits for these requests any more. The way is kept, because each later request overtakes them too.
    is_given_up: bool,
    /// The newest request that was sent on another way while an earlier request waited for its reply on this way.
    overtaker: u64,
}

/// A request's place in the order, until it is dropped.
pub(super) struct Ticket<'a> {
    order: &'a CallOrder,
    number: u64,
}

impl CallOrder {
    pub(super) fn enter(&self) -> Ticket<'_> {
        let state = &mut *self.0.lock();
        state.newest += 1;
        state.waiting.insert(state.newest, None);
        Ticket { order: self, number: state.newest }
    }
}

impl Ticket<'_> {
    /// Runs `work` while this is the first request that waits. `None`: an earlier one has come back.
    pub(super) async fn in_turn<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        self.until(|state| state.is_first(self.number)).await;
        runtime::unless(self.until(|state| !state.is_first(self.number)), work).await
    }

    /// Called just before the request is sent on `route`, one of the present `routes`. Waits at most `patience` for earlier
    /// requests on other ways that have ended. Without `routes` the request has no order with those on other routes.
    pub(super) async fn take_way(
        &self,
        route: &Route,
        connection: Option<&Connection>,
        routes: Option<&[Route]>,
        patience: impl FnOnce() -> Duration,
    ) {
        let number = self.number;
        let is_left_behind = |way: &Way| {
            way.has_before(number)
                && routes.is_some_and(|routes| way.is_closed() || !routes.contains(&way.route))
        };
        let take = |state: &mut State, waits: bool| {
            // A change of the address book ends no request.
            let comes_back = |way: &Way| {
                !way.is_given_up && is_left_behind(way) && (way.is_closed() || way.route.instance.is_some())
            };
            if !state.is_first(number) || (waits && state.ways.iter().any(comes_back)) {
                return false;
            }
            for way in &mut state.ways {
                if way.has_before(number) && (way.route != *route || way.is_closed()) {
                    way.overtaker = way.overtaker.max(number);
                    way.is_given_up |= is_left_behind(way);
                }
            }
            state.newest_sent = state.newest_sent.max(number);
            if routes.is_some() {
                state.note_sent(number, route, connection);
            }
            true
        };
        let is_taken = take(&mut self.order.0.lock(), true);
        if !is_taken && runtime::within(patience(), self.until(|state| take(state, true))).await.is_none() {
            self.until(|state| take(state, false)).await;
        }
    }

    /// The next request may be sent.
    pub(super) fn sent(&self) {
        self.change(|state| drop(state.waiting.remove(&self.number)));
    }

    /// The request waits again, before all later ones.
    ///
    /// Returns whether a later request was sent on another way while this request waited for its reply.
    pub(super) fn come_back(&self) -> bool {
        self.change(|state| {
            let is_overtaken = state.is_overtaken(self.number);
            state.leave_way(self.number);
            // The request that was first must step back.
            state.wake_first();
            state.waiting.entry(self.number).or_default();
            is_overtaken
        })
    }

    /// Whether no later request has been sent.
    pub(super) fn is_newest(&self) -> bool {
        self.order.0.lock().newest_sent <= self.number
    }

    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.order.0.lock();
        let result = change(&mut state);
        state.wake_first();
        result
    }

    /// Only a change for the first request that waits wakes it.
    fn until(&self, mut holds: impl FnMut(&mut State) -> bool) -> impl Future<Output = ()> {
        poll_fn(move |context| {
            let mut state = self.order.0.lock();
            if holds(&mut state) {
                return Poll::Ready(());
            }
            state.waiting.insert(self.number, Some(context.waker().clone()));
            Poll::Pending
        })
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.change(|state| {
            state.waiting.remove(&self.number);
            state.leave_way(self.number);
        });
    }
}

impl State {
    fn is_first(&self, number: u64) -> bool {
        self.waiting.first_key_value().is_some_and(|(first, _)| *first == number)
    }

    fn is_overtaken(&self, number: u64) -> bool {
        self.ways.iter().any(|way| way.overtaker > number && way.sent.contains(&number))
    }

    fn wake_first(&mut self) {
        if let Some(waker) = self.waiting.values_mut().next().and_then(Option::take) {
            waker.wake();
        }
    }

    fn note_sent(&mut self, number: u64, route: &Route, connection: Option<&Connection>) {
        match self.ways.iter_mut().find(|way| way.route == *route && !way.is_closed() && !way.is_given_up) {
            Some(way) => way.sent.extend([number]),
            None => {
                self.ways.retain(|way| !way.sent.is_empty());
                self.ways.push(Way {
                    route: route.clone(),
                    connection: connection.cloned(),
                    sent: [number].into(),
                    is_given_up: false,
                    overtaker: 0,
                });
            }
        }
    }

    fn leave_way(&mut self, number: u64) {
        for way in &mut self.ways {
            way.sent.remove(&number);
        }
    }
}

impl Way {
    fn has_before(&self, number: u64) -> bool {
        self.sent.first().is_some_and(|first| *first < number)
    }

    fn is_closed(&self) -> bool {
        self.connection.as_ref().is_some_and(Connection::is_closed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends a request to the only provider, without waiting for earlier requests.
    async fn send(ticket: &Ticket<'_>, address: &str) {
        let routes = [Route { address: address.to_owned(), member: None, instance: None }];
        ticket.take_way(&routes[0], None, Some(&routes), Duration::default).await;
        ticket.sent();
    }

    #[tokio::test]
    async fn a_request_at_a_former_provider_is_overtaken_by_each_later_request_that_is_sent_again() {
        let order = CallOrder::default();
        let tickets = [(); 4].map(|()| order.enter());
        for ticket in &tickets {
            send(ticket, "former").await;
        }

        for resent in [1, 3] {
            assert!(!tickets[resent].come_back());
            send(&tickets[resent], "next").await;
        }

        assert!(tickets[2].come_back());
        assert!(tickets[0].come_back());
    }

    #[tokio::test]
    async fn requests_that_pass_a_former_provider_do_not_overtake_each_other() {
        let order = CallOrder::default();
        let tickets = [(); 3].map(|()| order.enter());
        send(&tickets[0], "former").await;
        send(&tickets[1], "next").await;
        send(&tickets[2], "next").await;

        assert!(!tickets[1].come_back());
        assert!(tickets[0].come_back());
    }
}
