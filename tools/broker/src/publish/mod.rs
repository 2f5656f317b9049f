//! From a publisher to mailboxes, other brokers and queues.

mod audience;
mod committed;
mod dispatch;
mod fan_out;
pub(crate) mod hand_over;
pub(crate) mod held;
mod queues;
mod retain;
pub(crate) mod unconfirmed;
pub(crate) mod wills;

pub(crate) use dispatch::{dispatch, dispatch_or_hold};
pub(crate) use fan_out::{Publication, fan_out, publish_own};
pub(crate) use retain::RetainedBatch;
