//! The dialing side: connections to peers, and the requests that wait for replies.

pub(crate) mod connection;
mod detour;
pub(crate) mod pending;
pub(crate) mod pool;
pub(crate) mod sightings;
pub(crate) mod wanted;
