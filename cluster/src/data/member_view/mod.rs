//! The members at one log index, and the events that change them.

pub(crate) mod event;
pub(crate) mod ring;
pub(crate) mod snapshot;
