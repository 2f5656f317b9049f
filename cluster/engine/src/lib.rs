//! The engine of Tabularaft: one replica with its Raft, its write path, the messages between members and the transfer of copies.
//!
//! **This crate has no stable API.** Any release may change or remove any item. Depend on the crate `tabularaft`, which
//! re-exports the stable types, such as the settings and the errors, and documents these types with working links.
//!
//! The crate has three layers: [`base`] imports from no other module, [`transport`] imports only from `base`, and the other
//! modules form the replica. None of them knows the node that runs the replica.

// An item is `pub` only if `tabularaft` needs the item. Such a member of a type that `tabularaft` re-exports is also
// `#[doc(hidden)]`. The documentation of these types links to the pages of `tabularaft` by their relative addresses.
#![expect(missing_docs, reason = "most public items are internal")]
#![allow(rustdoc::private_intra_doc_links, reason = "contributors read these pages with the private items")]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

pub mod base;
pub mod transport;

pub mod config;
pub mod copy_safety;
pub mod error;
pub mod findings;
pub mod raft;
pub mod replica;
pub mod rollback;
pub mod rpc;
pub mod system;
pub mod transfer;
pub mod voters;
pub mod write;
