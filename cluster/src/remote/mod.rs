//! Tables that other nodes hold: for a member without a copy, and for a [`Client`] that is no member.
//!
//! [The guide](crate::guide::learners_and_clients) says when to use which.

mod table;

mod attempt;
mod client;
mod failure;
mod link;
mod merged;
pub(crate) mod message;
mod query;
#[doc(hidden)]
pub mod raw;
mod reader;
mod selection;
mod server;
mod shape;
mod slots;
mod source;
mod subscription;
mod transaction;
mod tx_table;

pub use client::Client;
pub use query::{RemoteIndex, RemoteQuery, RemoteScan};
pub use reader::RemoteReader;
pub(crate) use server::serve;
pub use subscription::RemoteSubscription;
pub use table::RemoteTable;
pub use transaction::RemoteTx;
pub use tx_table::RemoteTxTable;
