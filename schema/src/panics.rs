//! The application's code, called where a panic would end a task or a thread of the node.
//!
//! # Invariants
//!
//! A panic of the application's code fails at most the write that has called that code. This file catches the
//! panic, and `cluster/engine/src/write/quota.rs` rejects a record at which an index function fails.

use std::panic::{AssertUnwindSafe, catch_unwind};

/// Runs code of the application; `None` if it panics. The caller must then discard whatever the code could change.
///
/// The panic's message is left to the panic hook: it may quote a record, and errors never do.
pub fn unless_it_panics<T>(code: impl FnOnce() -> T) -> Option<T> {
    catch_unwind(AssertUnwindSafe(code)).ok()
}
