//! HTTP for a [Tabularaft](tabularaft) node: `/metrics` for Prometheus, `/livez` and `/readyz`, a JSON API under `/api/v1/`,
//! and a console under `/console/`.
//!
//! [`router`] gives routes that an application mounts in its own axum server:
//!
//! ```
//! # tokio::runtime::Runtime::new().unwrap().block_on(async {
//! use std::net::SocketAddr;
//! use tabularaft_http::Access;
//!
//! let node = tabularaft::Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
//! let app = axum::Router::new().nest_service("/store", tabularaft_http::router(&node, Access::Tokens));
//! let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
//! // With the callers' addresses, audit events say where a change came from.
//! tokio::spawn(axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).into_future());
//! # node.shutdown().await;
//! # Ok::<(), Box<dyn std::error::Error>>(()) }).unwrap();
//! ```
//!
//! [`Server`] serves the same routes on a port of their own, with TLS and with limits on connections.
//! [`connect`] gives a program typed tables through these routes, with a token in place of the cluster's secret.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

/// The programs of the guide's chapter on clients run.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/guide/learners-and-clients.md")]
struct Guide;

mod access;
mod api;
mod console;
mod figures;
mod flow;
mod monitoring;
mod net;
mod problem;
mod routes;
mod shared;
mod system;

pub use monitoring::scrape::prometheus_text;
pub use net::server::{Server, ServerError};
pub use net::settings::Settings;
pub use net::typed_client::{connect, connect_to_cluster};
pub use routes::router;
pub use shared::Access;

/// What `store-admin` and the broker share with this crate. Nothing of it is stable.
#[doc(hidden)]
pub mod toolkit {
    pub use crate::net::client::{check_url, client};
    pub use crate::net::server::serve_routes;
    pub use crate::net::tls::{RENEWAL_INTERVAL, certificates, in_file, provider, server_config};
}
