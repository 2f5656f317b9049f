//! Services by name: their methods and handlers, the registry of names, and the serving side of calls.
//!
//! Start with [`Node::serve`](crate::Node::serve), and call through [`Node::proxy`](crate::Node::proxy). The
//! [guide](crate::guide::services) has examples.

// The API pages list methods in this order. The empty lines keep rustfmt from sorting.
pub(crate) mod registration;

pub(crate) mod context;
pub(crate) mod local;
mod mailbox;
pub(crate) mod method;
pub(crate) mod provider;
pub(crate) mod running_calls;
pub(crate) mod server;
pub(crate) mod service;
mod shape;
pub(crate) mod wire;

pub use context::{CallContext, with_trace};
pub use method::{Method, MethodInfo};
pub use provider::{Availability, Provider};
pub use registration::{Offer, Registration};
pub use service::{Service, ServiceBuilder, ServiceInfo};
pub use tabularaft_engine::system::records::Metadata;
