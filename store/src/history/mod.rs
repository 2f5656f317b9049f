//! The changes of the entries applied last, for subscriptions.
//!
//! The writer records what each entry changes; when a view is published, the changes since the view before it are
//! appended to a ring of bounded size. So a reader that has a view at one log index finds every later change in the
//! history, in order and once, or gets an error if the history no longer reaches back far enough. A clean stop saves the
//! ring for the next start.
//!
//! # Invariants
//!
//! - A view and its changes are published in one step, so the view and the history after the view show every
//!   change exactly once (`published.rs`; decision 0015).
//! - A write neither wakes the subscribers of other tables nor pushes their changes out of the history
//!   (`scopes.rs`, `cluster/engine/src/raft/applied.rs`).
//! - A subscriber never resumes on a table that has got its name after the subscriber's position (`names.rs`,
//!   `cluster/src/data/events/feed.rs`).

mod change;
mod file;
mod names;
mod published;
mod recorder;
mod ring;
mod saved_form;
mod scopes;

pub use change::{Change, ChangedMember, HistoryEntry, NewRow, TableEvent};
pub use published::{History, HistoryError, HistoryPage};
pub(crate) use recorder::Recorder;
pub use scopes::HistoryScope;
