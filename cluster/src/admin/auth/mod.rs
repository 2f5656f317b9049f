//! Who may do what: the admission of requests, tokens and their roles, the audit of changes, and the rotation of the secret.

pub(crate) mod admission;
pub(super) mod audit;
pub(crate) mod caller;
mod rotation;
pub(super) mod serve;
mod sharded_names;
pub(crate) mod tokens;
