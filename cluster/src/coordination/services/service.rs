//! A service: its handlers and its limits.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::portable_limit;
use tabularaft_engine::base::text::in_range;

use super::context::CallContext;
use super::mailbox::{Mailbox, MailboxLimits};
use super::method::{Method, MethodInfo};
use super::shape::shape_of;
use super::wire::{BODY_BYTES_MAX, Encoding, RawError};
use crate::coordination::error::CallError;
use crate::coordination::registry::limits::check_name;

/// Decodes a request, runs the handler, and encodes its result.
pub(super) type Handler =
    Arc<dyn Fn(Encoding, Bytes, CallContext) -> BoxFuture<'static, Result<Vec<u8>, RawError>> + Send + Sync>;

/// Handlers with one mailbox. A clone is the same service, for another name on the same node.
///
/// Calls start in the order of their arrival: each handler runs until it first waits, and then the next one starts. So
/// a handler that blocks holds up its service. It runs on the application's runtime, and is dropped at its caller's deadline;
/// spawn work that must not stop half-way.
#[derive(Clone)]
pub struct Service {
    pub(super) settings: Arc<ServiceBuilder>,
    pub(super) mailbox: Arc<Mailbox>,
}

impl_debug!(Service);

/// Describes a [`Service`]. [`Node::serve`](crate::Node::serve) checks the settings.
#[must_use]
pub struct ServiceBuilder {
    methods: Vec<Served>,
    limits: MailboxLimits,
    pub(super) message_bytes_max: usize,
    pub(super) timeout_max: Duration,
}

impl_debug!(ServiceBuilder);

struct Served {
    name: &'static str,
    version: u32,
    idempotent: bool,
    shapes: fn() -> [Option<String>; 3],
    handler: Handler,
}

/// What a running service says about itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ServiceInfo {
    /// Its methods.
    pub methods: Vec<MethodInfo>,
    /// How many calls run.
    pub running: usize,
    /// How many may.
    #[serde(with = "portable_limit")]
    pub concurrency: usize,
    /// How many wait in its mailbox.
    pub waiting: usize,
    /// How many it has refused because that was full.
    pub overloaded: u64,
}

impl ServiceBuilder {
    /// Adds the handler of a method. A panic fails only its own call.
    pub fn on<Q, R, E, F>(
        mut self,
        method: Method<Q, R, E>,
        handler: impl Fn(Q, CallContext) -> F + Send + Sync + 'static,
    ) -> Self
    where
        Q: DeserializeOwned,
        R: Serialize + DeserializeOwned,
        E: Serialize + DeserializeOwned,
        F: Future<Output = Result<R, E>> + Send + 'static,
    {
        let handler: Handler = Arc::new(move |encoding, request, context| {
            let running = encoding.decode(&request).map(|request| handler(request, context));
            async move {
                let unencodable = |why| CallError::Failed(format!("its reply cannot be encoded: {why}"));
                match running.map_err(CallError::BadRequest)?.await {
                    Ok(reply) => encoding.encode(&reply).map_err(unencodable),
                    Err(error) => {
                        Err(CallError::Remote(encoding.encode(&error).map_err(unencodable)?.into()))
                    }
                }
            }
            .boxed()
        });
        let shapes = || [shape_of::<Q>(), shape_of::<R>(), shape_of::<E>()];
        self.methods.push(Served {
            name: method.name,
            version: method.version,
            idempotent: method.is_idempotent,
            shapes,
            handler,
        });
        self
    }

    /// How many calls run at once. With 1, each ends before the next begins. Default 256, at least 1.
    pub fn concurrency(mut self, calls: usize) -> Self {
        self.limits.concurrency = calls;
        self
    }

    /// How many more calls may wait, and how many bytes all requests that wait or run may have. Beyond that a call fails with
    /// [`CallError::Overloaded`]. Default: 4,096 and 128 MiB.
    pub fn mailbox(mut self, calls: usize, bytes: usize) -> Self {
        (self.limits.calls, self.limits.bytes) = (calls, bytes);
        self
    }

    /// The largest encoded request, reply or error. Default 16 MiB, at most 128 MiB.
    pub fn message_bytes_max(self, message_bytes_max: usize) -> Self {
        Self { message_bytes_max, ..self }
    }

    /// The longest time from the arrival of a call to its end, whatever its caller allows. Default 10 minutes.
    pub fn timeout_max(self, timeout_max: Duration) -> Self {
        Self { timeout_max, ..self }
    }

    /// The service.
    pub fn build(self) -> Service {
        Service { mailbox: Mailbox::new(self.limits), settings: Arc::new(self) }
    }
}

impl Service {
    /// Starts to describe a service.
    pub fn builder() -> ServiceBuilder {
        ServiceBuilder {
            methods: Vec::new(),
            limits: MailboxLimits { concurrency: 256, calls: 4_096, bytes: 128 << 20 },
            message_bytes_max: 16 << 20,
            timeout_max: Duration::from_secs(600),
        }
    }

    /// Its methods and its load.
    pub fn info(&self) -> ServiceInfo {
        let methods =
            self.settings.methods.iter().map(|&Served { name, version, idempotent, shapes, .. }| {
                let [request, reply, error] = std::panic::catch_unwind(shapes).unwrap_or_default();
                MethodInfo { name: name.to_owned(), version, idempotent, request, reply, error }
            });
        let (running, waiting, overloaded) = self.mailbox.counts();
        ServiceInfo {
            methods: methods.collect(),
            running,
            concurrency: self.settings.limits.concurrency,
            waiting,
            overloaded,
        }
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let mut seen = BTreeSet::new();
        for Served { name, version, .. } in &self.settings.methods {
            check_name("method", name)?;
            if !seen.insert((name, version)) {
                return Err(format!("method {name} has two handlers for version {version}; remove one"));
            }
        }
        if self.settings.limits.concurrency == 0 {
            return Err("concurrency is 0, it must be at least 1".to_owned());
        }
        in_range("message_bytes_max", self.settings.message_bytes_max, 0, BODY_BYTES_MAX)
    }

    pub(super) fn handler(&self, name: &str, version: Option<u32>) -> Result<Handler, RawError> {
        let named = || self.settings.methods.iter().filter(|method| method.name == name);
        let wanted = version.or_else(|| named().map(|method| method.version).max()).unwrap_or_default();
        match named().find(|method| method.version == wanted) {
            Some(method) => Ok(Arc::clone(&method.handler)),
            None if named().next().is_none() => Err(CallError::NoSuchMethod(name.to_owned())),
            None => Err(CallError::WrongVersion {
                wanted,
                served: named().map(|method| method.version).collect(),
            }),
        }
    }
}
