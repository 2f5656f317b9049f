//! The listening side: accepted connections, and the replies to their requests.

pub(crate) mod known_addresses;
pub(crate) mod listener;
pub(crate) mod metered;
pub(crate) mod newcomers;
pub(crate) mod reply;
pub(crate) mod seats;
pub(crate) mod served;
pub(crate) mod session;
