//! Who may do what: the admission of requests, tokens and their roles, the audit of changes, and the rotation of the secret.
//!
//! # Invariants
//!
//! Each request of a client passes one admission, whichever port and protocol the client uses. The admission
//! checks the role, confirms the token, takes the request's memory, and records the audit event of a change
//! (`admission.rs`, `remote/server/access.rs`; decision 0040).

pub(crate) mod admission;
pub(super) mod audit;
mod call_audit;
pub(crate) mod caller;
mod rotation;
pub(super) mod serve;
mod sharded_names;
pub(crate) mod tokens;
