//! Who may connect, to which topics, and how fast.

pub(crate) mod acl;
pub(crate) mod hashes;
pub(crate) mod passwords;
pub(crate) mod rate;
