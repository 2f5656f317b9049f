//! Addresses, sockets and their settings, and what tests put in their place.

pub(crate) mod address;
pub(crate) mod config;
#[cfg(any(test, feature = "test-hooks"))]
pub(crate) mod links;
#[cfg(not(any(test, feature = "test-hooks")))]
#[path = "no_links.rs"]
pub(crate) mod links;
#[cfg_attr(
    not(any(test, feature = "test-hooks")),
    allow(unreachable_pub, reason = "a simulation brings its own network")
)]
pub(crate) mod network;
pub(crate) mod open_files;
pub(crate) mod socket;
