//! The requests of a connection that wait for their replies.

use std::collections::HashMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use parking_lot::Mutex;
use tabularaft_schema::__private::LeanSort;
use tokio::sync::oneshot;

use crate::base::logging;
use crate::transport::error::NotSentWhy;
use crate::transport::handshake::refusal::CallRefusal;
use crate::transport::wire::frame::{Frame, FrameKind};
use crate::transport::wire::outbox::{Order, Outbox, Parked};
use crate::transport::wire::parts::Incoming;
use crate::transport::wire::reader::FrameReader;
use crate::transport::{Closed, RequestError};

/// The requests of a connection that wait for their replies.
pub(crate) struct Calls {
    addr: Arc<str>,
    pub(crate) outbox: Arc<Outbox>,
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    /// Ids rise by one and are never used twice on a connection.
    last_id: u64,
    callers: HashMap<u64, Caller>,
}

struct Caller {
    reply: oneshot::Sender<Result<Bytes, RequestError>>,
    /// A request stays parked until its reply arrives, even if the caller has gone away.
    _parked: Option<Parked>,
}

/// The future reply to a started call. Dropping it does not cancel the request.
#[derive(Debug)]
#[must_use = "a started call is answered through this future"]
pub struct PendingCall {
    reply: oneshot::Receiver<Result<Bytes, RequestError>>,
    addr: Arc<str>,
}

impl Calls {
    pub(crate) fn new(addr: &str, outbox: Arc<Outbox>) -> Self {
        Self { addr: addr.into(), outbox, waiting: Mutex::default() }
    }

    pub(crate) fn addr(&self) -> &str {
        &self.addr
    }

    pub(crate) fn not_sent(&self, why: NotSentWhy) -> RequestError {
        RequestError::NotSent { peer: self.addr.to_string(), why }
    }

    /// Queues a request. The caller is registered before the request can be sent, and both happen under one lock, so
    /// ids are queued in order.
    pub(crate) fn begin(
        &self,
        payload: Bytes,
        order: Order,
        parks: bool,
    ) -> Result<PendingCall, RequestError> {
        let (sender, reply) = oneshot::channel();
        let mut waiting = self.waiting.lock();
        let id = waiting.last_id + 1;
        let request = Frame { kind: FrameKind::Request, id, payload };
        let parked = parks.then(|| self.outbox.park());
        self.outbox.asked(0);
        self.outbox.push(request, order).map_err(|why| self.not_sent(NotSentWhy::Closed(why)))?;
        waiting.last_id = id;
        waiting.callers.insert(id, Caller { reply: sender, _parked: parked });
        Ok(PendingCall { reply, addr: Arc::clone(&self.addr) })
    }

    fn take(&self, frame: Frame, incoming: &mut Incoming) -> Result<(), Closed> {
        match frame.kind {
            FrameKind::Arrived if self.outbox.arrived() => return Ok(()),
            FrameKind::Arrived => {
                return Err(Closed::Damaged { what: "an acknowledgement of a part that was not sent" });
            }
            FrameKind::Part => self.outbox.note_activity(),
            _ => {}
        }
        incoming.take(frame)?.map_or(Ok(()), |reply| self.take_reply(reply))
    }

    fn take_reply(&self, frame: Frame) -> Result<(), Closed> {
        let result = match frame.kind {
            FrameKind::Reply => Ok(frame.payload),
            FrameKind::NoReply => Err(self.refused(&frame.payload)),
            _ => {
                return Err(Closed::Damaged { what: "a frame that a listener does not send" });
            }
        };
        let caller = self.waiting.lock().callers.remove(&frame.id);
        let caller =
            caller.ok_or(Closed::Damaged { what: "a reply to a request that does not wait for one" })?;
        self.outbox.answered(1);
        // A caller that has gone away does not want the reply.
        let _ = caller.reply.send(result);
        Ok(())
    }

    fn refused(&self, payload: &[u8]) -> RequestError {
        let unknown = || CallRefusal::Other("it gave a reason that this version does not know".to_owned());
        let refusal = postcard::from_bytes(payload).unwrap_or_else(|_| unknown());
        RequestError::Refused { peer: self.addr.to_string(), refusal }
    }

    /// Fails all calls that still wait. The outbox is closed, so no call is added any more.
    fn fail_all(&self, why: &Closed) {
        let mut callers: Vec<_> = std::mem::take(&mut self.waiting.lock().callers).into_iter().collect();
        callers.lean_sort_by_key(|(id, _)| *id);
        for (id, caller) in callers {
            let error = if self.outbox.may_have_sent(id) {
                RequestError::Disconnected { peer: self.addr.to_string(), why: why.clone() }
            } else {
                self.not_sent(NotSentWhy::Closed(why.clone()))
            };
            let _ = caller.reply.send(Err(error));
        }
    }
}

impl Future for PendingCall {
    type Output = Result<Bytes, RequestError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.reply).poll(context).map(|received| {
            // The sender is dropped unused only when the last handle of the connection goes away.
            received.unwrap_or_else(|_| {
                Err(RequestError::Disconnected { peer: self.addr.to_string(), why: Closed::Here })
            })
        })
    }
}

/// Hands replies to their callers until the connection ends, and then fails the remaining calls.
pub(crate) async fn read_replies(mut reader: FrameReader, mut incoming: Incoming, calls: Arc<Calls>) {
    let pump = async {
        loop {
            let taken = match reader.next().await {
                Ok(frame) => calls.take(frame, &mut incoming),
                Err(why) => Err(why),
            };
            if let Err(why) = taken {
                break why;
            }
        }
    };
    // The connection is over when either arm is ready, so it does not matter where the other one is dropped.
    let why = tokio::select! {
        biased;
        why = pump => why,
        why = calls.outbox.closed() => why,
    };
    let why = calls.outbox.close(why);
    logging::debug!(%why, "connection ended");
    calls.fail_all(&why);
}
