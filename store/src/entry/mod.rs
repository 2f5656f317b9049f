//! What the log holds: a batch of decided effects at one position, and the outcomes of the requests that led to them.

pub(crate) mod batch;
pub(crate) mod effect;
pub(crate) mod op_results;
pub(crate) mod position;
pub(crate) mod request;
