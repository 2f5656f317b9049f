//! Who may do what: tokens and their roles, the audit of changes, and the rotation of the secret.

pub(super) mod audit;
pub(super) mod caller;
mod rotation;
pub(super) mod serve;
pub(super) mod tokens;
