//! Applying the log: the one writer that turns entries into the next view.

pub(crate) mod applier;
pub(crate) mod barrier;
mod feature_level;
mod publish;
pub(crate) mod schema_change;
pub(crate) mod writer_state;
