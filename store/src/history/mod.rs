//! The changes of the entries applied last, for subscriptions.
//!
//! The writer records what each entry changes; when a view is published, the changes since the view before it are
//! appended to a ring of bounded size. So a reader that has a view at one log index finds every later change in the
//! history, in order and once, or gets an error if the history no longer reaches back far enough. A clean stop saves the
//! ring for the next start.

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
pub use scopes::HistoryScope;

pub(crate) use recorder::Recorder;
