//! The handle through which a service is called.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::FutureExt;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tabularaft_engine::base::runtime;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::caller::{CallStream, Caller, Destination, Outgoing};
use super::route::{Origin, Pick, Target};
use crate::coordination::error::CallError;
use crate::coordination::services::method::Method;
use crate::coordination::services::service::ServiceInfo;
use crate::coordination::services::wire::{Encoding, RawError, RequestSubject};
use crate::node::call_span::yield_if_retryable;

const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);
/// What may be in the queue of sent messages. A larger message fills it alone.
const QUEUE_MESSAGES: usize = 1_024;
const QUEUE_BYTES: usize = 16 << 20;

/// Calls a service. It may be made before the service or its node exists: a call waits for them until its deadline.
///
/// A proxy is one caller. Its calls and messages start at each service in the order in which they were first polled,
/// whatever their sizes. Calls that were refused without running are sent again in that order, as when their singleton moves.
/// One fails if a later call may have started in its place. **A clone is another caller**, with its own order, queue and counters: give each task one.
#[must_use]
pub struct Proxy {
    caller: Caller,
    queue: Arc<SendQueue>,
}

struct SendQueue {
    room: Arc<Semaphore>,
    dropped: AtomicU64,
}

impl Proxy {
    pub(super) fn new(origin: Origin, target: Target) -> Self {
        let destination = Arc::new(Destination::new(origin, target));
        Self::of(Caller {
            destination,
            pick: Pick::default(),
            timeout: TIMEOUT_DEFAULT,
            fails_fast: false,
            stream: CallStream::new(),
        })
    }

    fn of(caller: Caller) -> Self {
        Self {
            caller,
            queue: Arc::new(SendQueue {
                room: Arc::new(Semaphore::new(QUEUE_BYTES)),
                dropped: AtomicU64::new(0),
            }),
        }
    }

    /// The time for each call or message: waiting, sending and running together. Default 10 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.caller.timeout = timeout;
        self
    }

    /// Calls fail at once where they would wait for a node or a service.
    pub fn fail_fast(mut self) -> Self {
        self.caller.fails_fast = true;
        self
    }

    /// How it chooses a member of a group. Default [`Pick::RoundRobin`].
    pub fn pick(mut self, pick: Pick) -> Self {
        self.caller.pick = pick;
        self
    }

    /// The same caller, with [`Pick::ByKey`] for this key.
    pub fn by_key(&self, key: impl AsRef<[u8]>) -> Self {
        Self {
            caller: Caller { pick: Pick::ByKey(key.as_ref().to_vec()), ..self.caller.clone() },
            queue: Arc::clone(&self.queue),
        }
    }

    /// Calls a method, and waits for its reply. It runs at most once, unless the method is [idempotent](Method::idempotent).
    ///
    /// # Errors
    ///
    /// See [`CallError`].
    ///
    /// # Cancel safety
    ///
    /// A call whose future is dropped may or may not run. A handler that has begun continues until the deadline.
    pub async fn call<Q: Serialize, R: DeserializeOwned, E: DeserializeOwned>(
        &self,
        method: Method<Q, R, E>,
        request: &Q,
    ) -> Result<R, CallError<E>> {
        let request = self.prepare(method, request, true);
        self.exchange(request, Encoding::Cbor).await
    }

    /// As [`Proxy::call`], for a tool without the types. Without a version it calls the newest one. It runs at most once.
    ///
    /// # Errors
    ///
    /// See [`CallError`].
    ///
    /// # Cancel safety
    ///
    /// As [`Proxy::call`].
    pub async fn call_json(
        &self,
        method: &str,
        version: Option<u32>,
        request: &Value,
    ) -> Result<Value, CallError<Value>> {
        let encoding = Encoding::Json;
        let subject =
            RequestSubject::Method { name: method.to_owned().into(), version, encoding, wants_reply: true };
        self.exchange(self.caller.prepare(subject, encoding.encode(request), false), encoding).await
    }

    /// Asks the service for its methods and its load. It does not wait in the mailbox.
    ///
    /// # Errors
    ///
    /// See [`CallError`].
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn describe(&self) -> Result<ServiceInfo, CallError> {
        self.exchange(self.caller.prepare(RequestSubject::Describe, Ok(Vec::new()), true), Encoding::Cbor)
            .await
    }

    /// Queues a call whose reply is not wanted. It runs at most once. The queue holds 1,024 messages or 16 MiB until their
    /// handlers have ended; this waits for room, and the message takes its place in the order only then.
    ///
    /// # Errors
    ///
    /// [`CallError::Overloaded`] if there is no room in time. Later failures count as [dropped](Proxy::dropped).
    ///
    /// # Cancel safety
    ///
    /// Safe: a message whose future is dropped is not sent.
    pub async fn send<Q: Serialize, R, E>(
        &self,
        method: Method<Q, R, E>,
        message: &Q,
    ) -> Result<(), CallError> {
        yield_if_retryable(async {
            let message = self.prepare(method, message, false).map_err(before_sending)?;
            let room = runtime::until(
                message.deadline,
                Arc::clone(&self.queue.room).acquire_many_owned(room_for(&message)),
            )
            .await;
            self.enqueue(message, room.and_then(Result::ok))
        })
        .await
    }

    /// As [`Proxy::send`], but does not wait for room.
    ///
    /// # Errors
    ///
    /// [`CallError::Overloaded`] if the queue is full.
    ///
    /// # Panics
    ///
    /// For the proxy of a [`Client`](super::Client), outside of a tokio runtime.
    pub fn try_send<Q: Serialize, R, E>(
        &self,
        method: Method<Q, R, E>,
        message: &Q,
    ) -> Result<(), CallError> {
        let message = self.prepare(method, message, false).map_err(before_sending)?;
        let room = Arc::clone(&self.queue.room).try_acquire_many_owned(room_for(&message));
        self.enqueue(message, room.ok())
    }

    /// Waits until each message before this call is handled or dropped.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn flush(&self) {
        let _ = self.queue.room.acquire_many(QUEUE_BYTES as u32).await;
    }

    /// How many messages found no room, or are not known to have been handled to their end.
    pub fn dropped(&self) -> u64 {
        self.queue.dropped.load(Ordering::Relaxed)
    }

    /// How often an idempotent call was sent again although it may have run.
    pub fn repeated(&self) -> u64 {
        self.caller.stream.repeated.load(Ordering::Relaxed)
    }

    fn prepare<Q: Serialize, R, E>(
        &self,
        method: Method<Q, R, E>,
        request: &Q,
        wants_reply: bool,
    ) -> Result<Outgoing, RawError> {
        let encoding = Encoding::Cbor;
        let subject = RequestSubject::Method {
            name: method.name.into(),
            version: Some(method.version),
            encoding,
            wants_reply,
        };
        self.caller.prepare(subject, encoding.encode(request), method.is_idempotent && wants_reply)
    }

    async fn exchange<R: DeserializeOwned, E: DeserializeOwned>(
        &self,
        request: Result<Outgoing, RawError>,
        encoding: Encoding,
    ) -> Result<R, CallError<E>> {
        let unreadable = |why| CallError::Failed(format!("its reply cannot be read: {why}"));
        match yield_if_retryable(async { self.caller.call(request?).await }).await {
            Ok(reply) => encoding.decode(&reply).map_err(unreadable),
            Err(error) => {
                Err(error.convert(|value| encoding.decode(&value).map_or_else(unreadable, CallError::Remote)))
            }
        }
    }

    fn enqueue(&self, message: Outgoing, room: Option<OwnedSemaphorePermit>) -> Result<(), CallError> {
        let (caller, queue) = (self.caller.clone(), Arc::clone(&self.queue));
        if room.is_none() {
            queue.dropped.fetch_add(1, Ordering::Relaxed);
            return Err(CallError::Overloaded(caller.destination.target.service.to_string()));
        }
        let mut sending = Box::pin(async move {
            if let Err(error) = caller.call(message).await
                && !matches!(error, CallError::Remote(_))
            {
                tracing::debug!(
                    service = &*caller.destination.target.service,
                    ?error,
                    "a message is dropped"
                );
                queue.dropped.fetch_add(1, Ordering::Relaxed);
            }
            drop(room);
        });
        // Tasks start in any order, so the first poll is here.
        let executor = &self.caller.destination.origin.connections.executor;
        if executor.enter(|| sending.as_mut().now_or_never()).is_none() {
            executor.spawn(sending);
        }
        Ok(())
    }
}

fn room_for(message: &Outgoing) -> u32 {
    message.body.len().clamp(QUEUE_BYTES / QUEUE_MESSAGES, QUEUE_BYTES) as u32
}

fn before_sending(error: RawError) -> CallError {
    error.convert(|_| unreachable!("no handler has run"))
}

impl Clone for Proxy {
    fn clone(&self) -> Self {
        Self::of(Caller { stream: CallStream::new(), ..self.caller.clone() })
    }
}

impl std::fmt::Debug for Proxy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Proxy").field(&self.caller.destination.target).finish()
    }
}
