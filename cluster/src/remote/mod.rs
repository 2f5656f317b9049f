//! Tables that other nodes hold: for a member without a copy, and for a [`Client`] that is no member.
//!
//! [The guide](crate::guide::learners_and_clients) says when to use which.

mod table;

mod attempt;
pub(crate) mod carrier;
mod client;
mod content;
mod distances;
mod failure;
mod health;
mod link;
pub(crate) mod message;
mod operating;
mod query;
pub(crate) mod raw;
mod reader;
mod route;
mod seeds;
mod seen;
mod selection;
mod server;
mod settling;
mod shape;
mod slots;
mod source;
pub(crate) mod state;
mod subscription;
mod transaction;
pub(crate) mod tunnel;
mod tx_table;

mod tx_conditions;
mod untyped;
mod watcher;
mod write_order;

pub use client::Client;
pub use query::{RemoteIndex, RemoteQuery, RemoteScan};
pub use reader::RemoteReader;
pub(crate) use server::{seat_client, serve};
pub use subscription::RemoteSubscription;
pub use table::RemoteTable;
pub use transaction::RemoteTx;
pub use tx_table::RemoteTxTable;
