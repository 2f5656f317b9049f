//! From a publisher to mailboxes, other brokers and queues.

mod dispatch;
mod fan_out;
mod queues;

pub(crate) use dispatch::dispatch;
pub(crate) use fan_out::{Publication, fan_out, publish_own, publish_wills, retain};
