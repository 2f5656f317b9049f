//! Who may talk to whom, and the keys of a connection.
//!
//! # Invariants
//!
//! A peer without the secret gets no further than the handshake (`steps.rs`, `noise.rs`; decision 0004).

pub(crate) mod admission;
mod default_secret;
pub(crate) mod hello;
pub(crate) mod noise;
pub(crate) mod refusal;
pub(crate) mod secret;
pub(crate) mod steps;
pub(crate) mod witness;
