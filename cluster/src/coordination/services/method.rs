//! The description of a method, which its callers and its handler share.

use std::marker::PhantomData;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::debug::impl_debug;

/// A method with the types of its request, its reply and its error. [`interface!`](crate::interface) declares several, with a client.
///
/// Between programs the types travel with the names of their fields and variants, so a changed type follows serde's rules or
/// fails. Use `bytes::Bytes` or `serde_bytes` for large binary data.
///
/// ```
/// use tabularaft::services::Method;
///
/// const GET: Method<String, Option<u64>> = Method::new("get").version(2).idempotent();
/// ```
pub struct Method<Q, R, E = String> {
    pub(crate) name: &'static str,
    pub(crate) version: u32,
    pub(crate) is_idempotent: bool,
    types: PhantomData<fn(Q) -> Result<R, E>>,
}

impl_debug!(Method<Q, R, E>, name);

impl<Q, R, E> Method<Q, R, E> {
    /// A method of version 1, with a name of 1 to 255 bytes.
    pub const fn new(name: &'static str) -> Self {
        Self { name, version: 1, is_idempotent: false, types: PhantomData }
    }

    /// The version of its interface. A service may have a handler for each of several versions.
    #[must_use]
    pub const fn version(self, version: u32) -> Self {
        Self { version, ..self }
    }

    /// Running it twice does no harm, so a proxy repeats a call whose outcome is unknown, or whose node is
    /// unreachable. It does so until the deadline, unless it has sent a later call.
    #[must_use]
    pub const fn idempotent(self) -> Self {
        Self { is_idempotent: true, ..self }
    }
}

impl<Q, R, E> Clone for Method<Q, R, E> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<Q, R, E> Copy for Method<Q, R, E> {}

/// A method that a service has. A shape is `None` if serde cannot trace the type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MethodInfo {
    /// Its name.
    pub name: String,
    /// Its version.
    pub version: u32,
    /// See [`Method::idempotent`].
    pub idempotent: bool,
    /// The shape of its request, such as `{key: string, ttl: u64?}`.
    pub request: Option<String>,
    /// The shape of its reply.
    pub reply: Option<String>,
    /// The shape of its error.
    pub error: Option<String>,
}

/// Declares the methods of a service, and a typed client that wraps a [`Proxy`](crate::calls::Proxy). Each line gives a
/// function of the client, and a [`Method`] constant for the handler.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// # let node = tabularaft::Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// use tabularaft::services::Service;
///
/// tabularaft::interface! {
///     pub struct Calculator, version 1 {
///         ADD: fn add((u32, u32)) -> Result<u32, String>, idempotent;
///         RESET: fn reset(()) -> Result<(), String>;
///     }
/// }
///
/// let service = Service::builder().on(Calculator::ADD, async |(a, b), _| Ok(a + b)).build();
/// let _registration = node.serve("calculator", service).await?;
/// assert_eq!(Calculator(node.proxy("calculator")).add(&(2, 3)).await?, 5);
/// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
#[macro_export]
macro_rules! interface {
    ($(#[$doc:meta])* $vis:vis struct $client:ident, version $version:literal {$(
        $(#[$method_doc:meta])*
        $constant:ident: fn $name:ident($request:ty) -> Result<$reply:ty, $error:ty> $(, $option:ident)?;
    )*}) => {
        $(#[$doc])*
        #[derive(Debug, Clone)]
        $vis struct $client($vis $crate::calls::Proxy);

        #[allow(dead_code, clippy::ptr_arg, reason = "a program may use only one side of an interface")]
        impl $client {$(
            $(#[$method_doc])*
            $vis const $constant: $crate::services::Method<$request, $reply, $error> =
                $crate::services::Method::new(stringify!($name)).version($version)$(.$option())?;

            $(#[$method_doc])*
            $vis async fn $name(&self, request: &$request) -> ::std::result::Result<$reply, $crate::CallError<$error>> {
                self.0.call(Self::$constant, request).await
            }
        )*}
    };
}
