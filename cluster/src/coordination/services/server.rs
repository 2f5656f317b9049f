//! The serving side of a call: from its arrival to its reply.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::system::read;
use tabularaft_engine::system::records::ServiceRecord;
use tabularaft_engine::transport::{Reply, Session};
use tabularaft_schema::NodeName;
use tokio::sync::oneshot;
use tracing::Instrument;

use super::context::{CallContext, TRACE};
use super::local::CallEnd;
use super::service::Service;
use super::wire;
use super::wire::{Encoding, RawError, ReplyHeader, RequestHeader, RequestSubject};
use crate::coordination::error::CallError;
use crate::node::shared::NodeShared;

/// A smaller request is copied, so that it does not keep its connection's read buffer alive while it waits.
const COPIED_BYTES_MAX: usize = 8 * 1024;

/// Small requests may have large replies. Beyond this, those that wait on one connection are replaced by errors.
const REPLIES_BYTES_MAX: usize = 256 << 20;

/// The way back to a caller.
pub(crate) enum Responder {
    Remote(Reply),
    Local(oneshot::Sender<Result<Bytes, RawError>>),
}

impl Responder {
    fn send(self, result: Result<Vec<u8>, RawError>, took: Duration) {
        match self {
            Self::Local(caller) => drop(caller.send(result.map(Bytes::from))),
            Self::Remote(reply) => {
                let is_backed_up =
                    reply_bytes(&result) > COPIED_BYTES_MAX && reply.queued_bytes() > REPLIES_BYTES_MAX;
                let result = if is_backed_up {
                    Err(CallError::Failed(
                        "too many large replies wait for this caller; make fewer concurrent calls".to_owned(),
                    ))
                } else {
                    result
                };
                let (body, error) =
                    result.map_or_else(|error| (Vec::new(), Some(error)), |body| (body, None));
                reply.send(wire::join(body, &ReplyHeader { error, took }));
            }
        }
    }
}

/// One connection of the services lane.
pub(crate) struct ServicesSession {
    node: Weak<NodeShared>,
    caller: Option<NodeName>,
    remote: SocketAddr,
    number: u64,
    link: Option<Arc<Mutex<u64>>>,
}

impl ServicesSession {
    pub(crate) fn open(node: Weak<NodeShared>, caller: Option<NodeName>, remote: SocketAddr) -> Self {
        let number = node
            .upgrade()
            .map_or(0, |node| node.coordination.services.connections.fetch_add(1, Ordering::Relaxed));
        Self { node, caller, remote, number, link: None }
    }
}

impl Session for ServicesSession {
    fn request(&mut self, payload: Bytes, reply: Reply) {
        let (Some(node), responder) = (self.node.upgrade(), Responder::Remote(reply)) else { return };
        let (header, body) = match wire::split::<RequestHeader>(&payload) {
            Ok(parts) => parts,
            Err(why) => return responder.send(Err(CallError::BadRequest(why)), Duration::ZERO),
        };
        // A request on a connection that its caller has replaced would run after later ones.
        let mut newest = self.link.get_or_insert_with(|| node.coordination.services.link(header.link)).lock();
        if self.number >= *newest {
            *newest = self.number;
            let body = if body.len() <= COPIED_BYTES_MAX { Bytes::copy_from_slice(&body) } else { body };
            deliver(&node, self.caller.clone(), Some(self.remote), header, body, responder);
        }
    }
}

/// Puts a request into the mailbox of its service, or answers it at once.
pub(crate) fn deliver(
    node: &NodeShared,
    caller: Option<NodeName>,
    remote: Option<SocketAddr>,
    header: RequestHeader,
    body: Bytes,
    responder: Responder,
) {
    let refuse = |responder: Responder, error| {
        node.transport.counters.calls_refused.add(1);
        responder.send(Err(error), Duration::ZERO);
    };
    let (service, mut ended) = match find(node, &header) {
        Ok(found) => found,
        Err(error) => return refuse(responder, error),
    };
    let (handler, encoding, wants_reply) = match header.subject {
        RequestSubject::Method { name, version, encoding, wants_reply } => {
            (service.handler(&name, version), encoding, wants_reply)
        }
        RequestSubject::Ping => return responder.send(Ok(Vec::new()), Duration::ZERO),
        RequestSubject::Describe => {
            return responder
                .send(Encoding::Cbor.encode(&service.info()).map_err(CallError::Failed), Duration::ZERO);
        }
    };
    let (bytes, limit, arrived) = (body.len(), service.settings.message_bytes_max, runtime::now());
    let error = match handler {
        Err(error) => error,
        Ok(_) if bytes > limit => CallError::TooLarge { bytes, limit, is_reply: false },
        Ok(_) if !service.mailbox.admit(bytes) => CallError::Overloaded(header.service.to_string()),
        Ok(handler) => {
            let context = CallContext {
                caller,
                remote,
                service: header.service,
                trace: header.trace,
                deadline: runtime::after(header.timeout.min(service.settings.timeout_max)),
            };

            let counters = Arc::clone(&node.transport.counters);
            let call = async move {
                let result = run(context, &mut ended, |context| handler(encoding, body, context)).await;
                let result =
                    within_limit(result.map(|reply| if wants_reply { reply } else { Vec::new() }), limit);
                let took = runtime::now() - arrived;
                match result {
                    Ok(_) => counters.call_times.note(took),
                    Err(_) => counters.calls_failed.add(1),
                }
                responder.send(result, took);
            };
            return service.mailbox.push(&node.runtimes().application, bytes, Box::pin(call));
        }
    };
    refuse(responder, error);
}

fn find(node: &NodeShared, header: &RequestHeader) -> Result<(Service, CallEnd), RawError> {
    wire::check(&header.service, &header.subject, header.trace.as_deref()).map_err(CallError::BadRequest)?;
    if node.lifecycle.is_down() {
        return Err(CallError::NodeDown(node.name.to_string()));
    }
    let registration =
        node.replica_guard().as_ref().filter(|replica| replica.removal().is_none()).and_then(|replica| {
            match header.instance {
                // The caller has seen the grant, perhaps before this node.
                Some(wanted) => (wanted.incarnation == replica.incarnation).then_some(wanted.registration),
                None => Some(
                    read::get::<ServiceRecord>(&replica.store.read(), (&*header.service, &node.name))
                        .ok()??
                        .registration,
                ),
            }
        });
    let found = registration
        .and_then(|registration| node.coordination.services.begin_call(&header.service, registration));
    found.ok_or_else(|| CallError::NoSuchService {
        name: header.service.to_string(),
        moved: header.instance.is_some(),
    })
}

/// Runs a handler until it returns or panics, its deadline has passed, or its node ends it.
async fn run<F: Future<Output = Result<Vec<u8>, RawError>>>(
    context: CallContext,
    [node, singleton]: &mut CallEnd,
    handler: impl FnOnce(CallContext) -> F,
) -> Result<Vec<u8>, RawError> {
    let (deadline, trace) = (context.deadline, context.trace.clone());
    if runtime::now() >= deadline {
        return Err(CallError::Deadline);
    }
    let span = trace.as_deref().map_or_else(tracing::Span::none, |trace| {
        tracing::info_span!("call", service = &*context.service, trace)
    });
    let ended = runtime::unless(node.changed(), singleton.changed());
    let handling = TRACE.scope(trace, async { handler(context).await }).instrument(span);
    match std::panic::AssertUnwindSafe(runtime::until(deadline, runtime::unless(ended, handling)))
        .catch_unwind()
        .await
    {
        Ok(Some(Some(result))) => result,
        Ok(Some(None)) => Err(CallError::Unknown(
            "its node cancelled the call during a drain, a shutdown or a hand-over".to_owned(),
        )),
        Ok(None) => Err(CallError::Deadline),
        Err(_) => Err(CallError::Failed("its handler panicked; see the log of its node".to_owned())),
    }
}

fn within_limit(result: Result<Vec<u8>, RawError>, limit: usize) -> Result<Vec<u8>, RawError> {
    let bytes = reply_bytes(&result);
    if bytes > limit { Err(CallError::TooLarge { bytes, limit, is_reply: true }) } else { result }
}

fn reply_bytes(result: &Result<Vec<u8>, RawError>) -> usize {
    match result {
        Ok(reply) => reply.len(),
        Err(CallError::Remote(error)) => error.len(),
        Err(_) => 0,
    }
}
