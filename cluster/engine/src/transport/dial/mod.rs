//! The dialing side: connections to peers, and the requests that wait for replies.

pub(crate) mod connection;
pub(crate) mod pending;
pub(crate) mod pool;
