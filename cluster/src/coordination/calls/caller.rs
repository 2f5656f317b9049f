//! One caller's requests: they wait for their service, are sent in order, and are repeated only where that is safe.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft_engine::base::simulation::Mutation;
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::transport::{Connection, Order, PendingCall, RequestError};
use tokio::sync::oneshot;

use super::connections::{CountedRequest, PeerLink};
use super::order::{CallOrder, Ticket};
use super::route::{Obstacle, Origin, Pick, Route, Target};
use crate::coordination::error::CallError;
use crate::coordination::registry::limits::check_name;
use crate::coordination::registry::start::use_system_tables;
use crate::coordination::registry::watchers::Topic;
use crate::coordination::services::context::TRACE;
use crate::coordination::services::provider::Availability;
use crate::coordination::services::server::Responder;
use crate::coordination::services::wire::{
    BODY_BYTES_MAX, RawError, ReplyHeader, RequestHeader, RequestSubject,
};
use crate::coordination::services::{server, wire};

/// How often a request that waits looks at its route again.
const PAUSE: Duration = Duration::from_millis(100);
/// When a request that was sent first looks whether its node is still there. It is later than the next nudge of the runtime
/// (`registry/start.rs`), so its timer wakes no thread.
const FIRST_PAUSE: Duration = Duration::from_millis(510);
/// How long a request waits for earlier ones to come back from a provider that is gone, in addition to a round trip.
const COME_BACK: Duration = Duration::from_millis(300);

/// What a proxy shares with its clones.
pub(super) struct Destination {
    pub(super) origin: Origin,
    pub(super) target: Target,
    choices: AtomicUsize,
    /// The link on which the service was at the last request, if no registry says so; else 0.
    verified: AtomicU64,
}

impl Destination {
    pub(super) fn new(origin: Origin, target: Target) -> Self {
        // Proxies that make one call each must not all begin with the same member.
        Self {
            origin,
            target,
            choices: AtomicUsize::new(runtime::random_id() as usize),
            verified: AtomicU64::new(0),
        }
    }
}

#[derive(Clone)]
pub(super) struct Caller {
    pub(super) destination: Arc<Destination>,
    pub(super) pick: Pick,
    pub(super) timeout: Duration,
    pub(super) fails_fast: bool,
    pub(super) stream: Arc<CallStream>,
}

/// The order of one caller's requests.
pub(super) struct CallStream {
    id: u64,
    order: CallOrder,
    pub(super) repeated: AtomicU64,
}

impl CallStream {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self { id: runtime::random_u64(), order: CallOrder::default(), repeated: AtomicU64::new(0) })
    }
}

/// A request over all its attempts.
pub(super) struct Outgoing {
    subject: RequestSubject,
    pub(super) body: Bytes,
    is_idempotent: bool,
    trace: Option<Arc<str>>,
    pub(super) deadline: Instant,
    /// The addresses at which it has failed.
    failed: Vec<String>,
    /// The addresses at which later requests may have started. It must not start there again.
    passed_at: Vec<String>,
}

/// A request that waits for its reply.
struct SentRequest {
    reply: PendingReply,
    counted: CountedRequest,
}

/// One attempt's choice among the present routes.
struct Choice<'a> {
    ticket: &'a Ticket<'a>,
    route: &'a Route,
    /// `None` if the caller spreads its requests over them.
    in_order_on: Option<&'a [Route]>,
}

enum PendingReply {
    Remote(PendingCall),
    Local(oneshot::Receiver<Result<Bytes, RawError>>),
}

impl Caller {
    pub(super) fn prepare(
        &self,
        subject: RequestSubject,
        body: Result<Vec<u8>, String>,
        is_idempotent: bool,
    ) -> Result<Outgoing, RawError> {
        let (target, trace) = (&self.destination.target, TRACE.try_with(Clone::clone).ok().flatten());
        let checked = || {
            target.node.iter().try_for_each(|node| check_name("node", node))?;
            wire::check(&target.service, &subject, trace.as_deref())?;
            body
        };
        match checked().map_err(CallError::BadRequest)? {
            body if body.len() > BODY_BYTES_MAX => {
                Err(CallError::TooLarge { bytes: body.len(), limit: BODY_BYTES_MAX, is_reply: false })
            }
            body => Ok(Outgoing {
                subject,
                body: body.into(),
                is_idempotent,
                trace,
                deadline: runtime::after(self.timeout),
                failed: Vec::new(),
                passed_at: Vec::new(),
            }),
        }
    }

    /// The request takes its place in the order when the future is first polled.
    pub(super) fn call(&self, mut request: Outgoing) -> BoxFuture<'_, Result<Bytes, RawError>> {
        Box::pin(async move {
            // The outcome if time runs out now.
            let mut last = None;
            let result = runtime::until(request.deadline, pin!(self.attempts(&mut request, &mut last))).await;
            match (result, last) {
                (Some(Err(error)), Some(earlier)) if earlier.may_have_run() && !error.may_have_run() => {
                    Err(earlier)
                }
                (Some(result), _) => result,
                (None, last) => Err(last.unwrap_or_else(|| {
                    CallError::NotSent(
                        "it waited for a connection, or behind earlier calls, until its deadline".to_owned(),
                    )
                })),
            }
        })
    }

    /// An error in `last` that says "may have run" is never replaced by one that denies it.
    async fn attempts(&self, request: &mut Outgoing, last: &mut Option<RawError>) -> Result<Bytes, RawError> {
        let ticket = self.stream.order.enter();
        loop {
            let dispatched = ticket.in_turn(pin!(self.dispatch(&ticket, request, last))).await;
            let Some(dispatched) = dispatched else {
                ticket.come_back();
                continue;
            };
            let (sent, route, routes) = dispatched?;
            ticket.sent();
            let earlier = last.replace(CallError::Deadline);
            if earlier.as_ref().is_some_and(CallError::may_have_run) {
                self.stream.repeated.fetch_add(1, Ordering::Relaxed);
            }
            // An unreachable node may still answer, which is the only hope of a call that must not be repeated.
            let hopeless = if request.is_idempotent { Availability::Unreachable } else { Availability::Down };
            let has_hope = || self.destination.origin.availability(&route) < Some(hopeless);
            let error = match while_true(FIRST_PAUSE, has_hope, pin!(sent.reply())).await {
                Some(Ok(reply)) => return Ok(reply),
                Some(Err(error)) => error,
                None => CallError::Unknown(format!("the node at {} is {hopeless}", route.address)),
            };
            *last = earlier;
            note(last, &error);
            let may_repeat = match &error {
                CallError::NoSuchService { .. } => self.destination.target.instance.is_none(),
                CallError::NodeDown(_) | CallError::NotSent(_) => true,
                CallError::Unknown(why) if simulation::has(Mutation::CallsDenied) => {
                    *last = None;
                    return Err(CallError::NotSent(why.clone()));
                }
                CallError::Unknown(_) => request.is_idempotent || simulation::has(Mutation::CallsRepeated),
                _ => return Err(error),
            };
            self.destination.verified.store(0, Ordering::Relaxed);
            if !may_repeat {
                return Err(error);
            }
            let is_overtaken = ticket.come_back();
            if error.may_have_run() && !ticket.is_newest() {
                request.passed_at.push(route.address.clone());
            }
            let keeps_order =
                ticket.is_newest() || (!is_overtaken && self.later_requests_follow(&error, routes > 1));
            if !keeps_order || !self.recover(request, Some(route.address)).await {
                return Err(error);
            }
        }
    }

    /// Whether the later requests that were sent on the same way come back after this error too, and follow another attempt.
    fn later_requests_follow(&self, error: &RawError, had_choice: bool) -> bool {
        // Later requests on the same way have failed too, unless this one has started before them.
        let way_has_ended =
            !matches!(error, CallError::NodeDown(_) | CallError::NoSuchService { moved: false, .. });
        // Later requests have started at the other members, and one of those would get this one.
        let is_spread = had_choice && self.pick.spreads();
        way_has_ended && !is_spread
    }

    /// Waits until the request is sent. Returns it with its route, and the number of routes that there were.
    async fn dispatch(
        &self,
        ticket: &Ticket<'_>,
        request: &mut Outgoing,
        last: &mut Option<RawError>,
    ) -> Result<(SentRequest, Route, usize), RawError> {
        let Destination { origin, target, choices, .. } = &*self.destination;
        loop {
            let (obstacle, address) = match origin.routes(target) {
                Ok(routes) => {
                    let route = origin.pick(&routes, &self.pick, choices, &request.failed);
                    let in_order_on =
                        Some(&*routes).filter(|routes| routes.len() == 1 || !self.pick.spreads());
                    let is_current = || origin.routes(target).is_ok_and(|routes| routes.contains(route));
                    let choice = Choice { ticket, route, in_order_on };
                    let sent = while_true(PAUSE, is_current, pin!(self.send_by(&choice, request))).await;
                    match sent {
                        Some(Ok(sent)) => return Ok((sent, route.clone(), routes.len())),
                        Some(Err(obstacle)) => {
                            ticket.come_back();
                            (obstacle, Some(route.address.clone()))
                        }
                        None => {
                            ticket.come_back();
                            continue;
                        }
                    }
                }
                Err(obstacle) => (obstacle, None),
            };
            match obstacle {
                Obstacle::Final(error) => return Err(error),
                Obstacle::Transient(error) => {
                    note(last, &error);
                    if !self.recover(request, address).await {
                        return Err(if let CallError::UnknownNode(node) = error {
                            CallError::Absent(node)
                        } else {
                            error
                        });
                    }
                }
            }
        }
    }

    /// Waits until another attempt is due. False: this caller does not wait.
    async fn recover(&self, request: &mut Outgoing, failed_at: Option<String>) -> bool {
        if let Some(address) = failed_at.filter(|address| !request.failed.contains(address)) {
            // Another member of a group can be tried at once.
            request.failed.push(address);
            return true;
        }
        if !self.waits() {
            return false;
        }
        let Origin { node, connections } = &self.destination.origin;
        let mut book = connections.book.0.subscribe();
        let registry = async {
            let Some(node) = node else { return std::future::pending().await };
            use_system_tables(node);
            node.coordination
                .watchers
                .watch([Topic::Service(self.destination.target.service.to_string())])
                .changed()
                .await
        };
        runtime::within(PAUSE, runtime::unless(book.changed(), registry)).await;
        true
    }

    fn waits(&self) -> bool {
        !self.fails_fast && !self.destination.origin.connections.book.0.borrow().fails_fast
    }

    async fn send_by(&self, choice: &Choice<'_>, request: &mut Outgoing) -> Result<SentRequest, Obstacle> {
        let route = choice.route;
        let link = self.destination.origin.connections.link(&route.address);
        // Otherwise all requests that wait for a service would be sent and refused, and only the last could be repeated.
        if route.instance.is_none()
            && self.destination.verified.load(Ordering::Relaxed) != link.id
            && self.waits()
        {
            let ping = self.start(choice, Arc::clone(&link), request, RequestSubject::Ping).await?;
            ping.reply().await.map_err(|error| {
                Obstacle::Transient(if error.may_have_run() {
                    CallError::NotSent(format!("the connection to {} has ended", route.address))
                } else {
                    error
                })
            })?;
            self.destination.verified.store(link.id, Ordering::Relaxed);
        }
        self.start(choice, link, request, request.subject.clone()).await
    }

    async fn start(
        &self,
        &Choice { ticket, route, in_order_on }: &Choice<'_>,
        link: Arc<PeerLink>,
        request: &mut Outgoing,
        subject: RequestSubject,
    ) -> Result<SentRequest, Obstacle> {
        let Destination { origin, target, .. } = &*self.destination;
        let local = origin.node.as_ref().filter(|node| route.member.as_ref() == Some(&node.name));
        let connection = if local.is_some() { None } else { Some(self.connect(route, &link).await?) };
        if request.passed_at.contains(&route.address) {
            return Err(Obstacle::Final(CallError::NotSent(
                "a later call may have started in its place".to_owned(),
            )));
        }
        if !matches!(subject, RequestSubject::Ping) {
            let patience = || COME_BACK + link.info.lock().round_trip.unwrap_or_default();
            ticket.take_way(route, connection.as_ref(), in_order_on, patience).await;
        }
        let body = if let RequestSubject::Ping = subject { &mut Bytes::new() } else { &mut request.body };
        let header = || RequestHeader {
            service: Arc::clone(&target.service),
            subject,
            instance: route.instance,
            timeout: request.deadline.saturating_duration_since(runtime::now()),
            trace: request.trace.clone(),
            link: link.id,
        };
        let reply = if let Some(connection) = connection {
            let order = if simulation::has(Mutation::CallsUnordered) {
                Order::Any
            } else {
                Order::Stream(self.stream.id)
            };
            // The body shares the buffer of the message. It is copied only if an earlier attempt still holds that.
            let (bytes, message) = (body.len(), wire::join(std::mem::take(body).into(), &header()));
            *body = message.slice(..bytes);
            let started = connection.start(message, order).await;
            PendingReply::Remote(started.map_err(|error| Obstacle::Transient(from_transport(&error)))?)
        } else {
            let (responder, reply) = oneshot::channel();
            if let Some(node) = local {
                server::deliver(
                    node,
                    Some(node.name.clone()),
                    None,
                    header(),
                    body.clone(),
                    Responder::Local(responder),
                );
            }
            PendingReply::Local(reply)
        };
        Ok(SentRequest { reply, counted: CountedRequest::new(link, body.len()) })
    }

    async fn connect(&self, route: &Route, link: &PeerLink) -> Result<Connection, Obstacle> {
        let connecting =
            self.destination.origin.connections.connect(&route.address, route.member.as_ref(), link);
        match (connecting.await, &route.member) {
            (Err(error), Some(member)) if error.is_other_node() => {
                Err(Obstacle::Transient(CallError::NodeDown(member.to_string())))
            }
            (Ok(connection), _) => Ok(connection),
            (Err(error), None) if !error.is_retryable() => {
                Err(Obstacle::Final(CallError::NotSent(error.to_string())))
            }
            (Err(error), _) => Err(Obstacle::Transient(CallError::NotSent(error.to_string()))),
        }
    }
}

impl SentRequest {
    async fn reply(self) -> Result<Bytes, RawError> {
        match self.reply {
            PendingReply::Local(reply) => {
                reply.await.unwrap_or_else(|_| Err(CallError::Unknown("this node has stopped".to_owned())))
            }
            PendingReply::Remote(reply) => {
                let message = reply.await.map_err(|error| from_transport(&error))?;
                let (ReplyHeader { error, took }, body) = wire::split(&message)
                    .map_err(|why| CallError::Unknown(format!("the reply cannot be read: {why}")))?;
                self.counted.answered(body.len(), took);
                error.map_or(Ok(body), Err)
            }
        }
    }
}

/// Runs `work` until a condition is found to be false; `None` then. It takes a reference, so that the future of a call holds
/// `work` only once.
async fn while_true<T>(
    mut pause: Duration,
    holds: impl Fn() -> bool,
    mut work: Pin<&mut impl Future<Output = T>>,
) -> Option<T> {
    loop {
        let done = runtime::within(std::mem::replace(&mut pause, PAUSE), &mut work).await;
        if done.is_some() || !holds() {
            return done;
        }
    }
}

fn note(last: &mut Option<RawError>, error: &RawError) {
    if !last.as_ref().is_some_and(CallError::may_have_run) {
        *last = Some(error.clone());
    }
}

fn from_transport(error: &RequestError) -> RawError {
    match error {
        RequestError::Disconnected { peer, why } => {
            CallError::Unknown(format!("the connection to {peer} has ended ({why})"))
        }
        _ if error.may_have_arrived() => CallError::Unknown(error.to_string()),
        _ => CallError::NotSent(error.to_string()),
    }
}
