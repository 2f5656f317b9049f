//! A clustered MQTT broker whose shared state lives in Tabularaft. Begin with the folder `store`.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

mod access;
mod broker;
mod bugs;
mod byte_stream;
mod chunks;
mod clients;
mod clock;
mod command;
mod config;
mod connection;
mod control;
#[cfg(feature = "test-hooks")]
#[doc(hidden)]
pub mod decoders;
mod listener;
mod metrics;
mod mqtt;
mod publish;
mod readiness;
mod routing;
mod runtime;
mod server;
#[cfg(feature = "test-hooks")]
#[doc(hidden)]
pub mod simulation;
mod stalls;
mod status;
mod store;
mod trace;

pub use command::main;
pub use config::HISTORY_BYTES;
pub use routing::router::Router;
