//! Who may talk to whom, and the keys of a connection.

pub(crate) mod admission;
pub(crate) mod hello;
pub(crate) mod noise;
pub(crate) mod refusal;
pub(crate) mod secret;
pub(crate) mod steps;
