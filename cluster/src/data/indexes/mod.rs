//! Building, dropping and reading secondary indexes while their tables are in use.
//!
//! ```text
//! AddIndex in the log -> every node builds it from its records -> all that are alive report it built
//!                                                                        |
//!      ActivateIndex in the log  <-  the leader looks for duplicates  <--┘
//! ```
//!
//! Until it is active a unique index is not enforced; it can be read on each node as soon as that node has built
//! it. A node that joins or restarts builds its own before it reads through it, whether the index is active or
//! not. An index that cannot be completed is dropped again.

mod add;
pub(crate) mod declared;
mod info;
mod lead;
pub(crate) mod report;
mod scan;
pub(crate) mod value_range;
pub(crate) mod walk;

pub(crate) use add::add;
pub use info::IndexInfo;
pub(crate) use lead::IndexCompletion;
pub(crate) use report::reports;
pub use scan::IndexScan;
