//! Offers and needs: what each part of an application waits for, who provides it, and in which order the parts can start.
//!
//! Start with [`Node::declare`](crate::Node::declare). The [guide](crate::guide::services) has an example.

pub(crate) mod component;
pub(crate) mod declaration;
pub(crate) mod report;
mod start_order;

pub use component::{Component, Need};
#[doc(no_inline)]
pub use declaration::NeedsNotMet;
pub use declaration::{Declaration, NeedEvent, NeedEvents};
pub use report::{ComponentStatus, NeedStatus, NeedsReport};
