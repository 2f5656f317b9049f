//! A simulated Tabularaft cluster for your own tests: real nodes on one thread, with a simulated network, disks and
//! clock. A test needs no ports and no files, never waits for a timeout, and runs the same way for the same seed.
//!
//! Add this crate under `[dev-dependencies]`. It seeds tokio, which needs a flag in your `.cargo/config.toml`:
//!
//! ```toml
//! [build]
//! rustflags = ["--cfg", "tokio_unstable"]
//! ```
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use tabularaft::{Error, Node, Record};
//! use tabularaft_testing::Cluster;
//!
//! #[derive(Record, Serialize, Deserialize)]
//! #[record(table = "session", kind = "set", copy = "disc")]
//! struct Session { #[key] client: String }
//!
//! async fn connect(node: Node) -> Result<u64, Error> {
//!     Ok(node.table::<Session>()?.insert(&Session { client: "c1".into() }).await?)
//! }
//!
//! let (nodes, seed) = (3, 7);
//! let mut cluster = Cluster::new(nodes, seed);
//! for at in 0..nodes {
//!     cluster.run(at, |node| async move { node.create_table::<Session>().await })?;
//! }
//!
//! cluster.partition(&[0]);
//! assert!(cluster.run(0, connect).is_err(), "a minority accepts no write");
//! cluster.run(1, connect)?;
//!
//! cluster.heal();
//! let sessions = cluster.with_node(0, Node::table::<Session>)?;
//! cluster.wait_until("the minority has caught up", |_| sessions.contains("c1").unwrap());
//! # Ok::<(), Error>(())
//! ```

mod cluster;
#[doc(hidden)]
pub mod sim;

pub use cluster::Cluster;
