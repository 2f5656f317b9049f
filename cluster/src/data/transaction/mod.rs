//! Transactions: a closure reads one view and collects writes; the leader checks that what it read is
//! unchanged.
//!
//! ```text
//! view -> closure -> guards (what was read) + operations (what was written) -> sequencer -> committed
//!  ^                                                                             |
//!  └────────────── a newer view ── conflict: something read has changed ─────────┘
//! ```
//!
//! | file | holds |
//! |---|---|
//! | `node.rs` | what a node offers: transactions and views |
//! | `run.rs` | attempts, until one is accepted |
//! | `tx.rs` | what the closure is given |
//! | `open.rs` | reads through handles that the closure has captured |
//! | `reading.rs`, `rows.rs`, `sight.rs` | every read of records, also outside of transactions, and which records it hides |
//! | `read_table.rs`, `scan.rs` | reading a table, with the transaction's own writes |
//! | `write_table.rs`, `update_table.rs`, `conditional_writes.rs` | writing to it |
//! | `reads.rs`, `writes.rs` | what the transaction has read, and written so far |

// The API pages list methods in this order. The empty lines keep rustfmt from sorting.
mod write_table;

#[cfg(test)]
mod bag_tests;
mod conditional_writes;
pub(crate) mod conflict;
mod error;
mod lent_records;
mod node;
pub(crate) mod open;
mod options;
mod read_table;
mod reading;
mod reading_index;
mod reads;
mod rows;
pub(crate) mod run;
mod scan;
mod sight;
mod state;
mod tx;
mod update_table;
mod view;
mod writes;
mod writing;

pub use error::{TransactionError, TxError};
pub(crate) use lent_records::Next;
pub(crate) use lent_records::visit_records;
pub use options::{Transacted, TransactionOptions};
pub use read_table::ReadTable;
pub(crate) use reading::{Passes, Reading, Span};
pub use scan::Scan;
pub(crate) use sight::Hidden;
pub(crate) use state::{check_size, read_after};
pub(crate) use tx::Resumable;
pub use tx::Tx;
pub use view::ReadView;
pub use write_table::TxTable;
