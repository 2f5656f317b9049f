//! The changes of the entries applied last, for subscriptions.
//!
//! The writer records what each entry changes; when a view is published, the changes since the view before it are
//! appended to a ring of bounded size. So a reader that has a view at one log index finds every later change in the
//! history, in order and once, or gets an error if the history no longer reaches back far enough.

mod change;
mod recorder;
mod ring;

pub use change::{Change, ChangedMember, HistoryEntry, NewRow, TableEvent};
pub use ring::{History, HistoryError, HistoryPage};

pub(crate) use recorder::Recorder;
