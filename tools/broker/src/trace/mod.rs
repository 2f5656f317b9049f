//! The packets that an operator has asked to see. Without a trace a packet costs one atomic load.

mod tap;
mod tracer;

pub(crate) use tap::Tap;
pub(crate) use tracer::{Captured, Event, Selector, Tracer};
