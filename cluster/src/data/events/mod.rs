//! Subscriptions to tables: a view, and then every change after it, in order.
//!
//! ```text
//! apply ── publishes a view, appends to the store's history ──┐
//!   │ the tables that have changed (a watch for each)         │ read behind a place, a few entries at a time
//!   └──────────── wakes ─────────▶ Feed ◀─────────────────────┘
//!                                   │ selected changes
//!                     Subscription<R>, Subscription<AnyRecord>, the administrative watch
//! ```
//!
//! Changes are not pushed to subscribers: each reads the history from its own position. So a subscriber that never
//! reads costs nothing, and a slow one costs what it has read and not used. The history's size is the only limit;
//! a subscriber that falls behind it gets [`SubscribeError::Compacted`]. Changes of other tables neither wake a
//! subscriber nor make it fall behind.

mod change;
mod error;
mod feed;
mod position;
mod selector;
mod store_events;
mod subscription;
mod succession;
mod table_events;

pub use crate::node::any_record::AnyRecord;
pub use change::{Change, ChangeKind};
pub use error::SubscribeError;
pub(crate) use feed::{Feed, SelectedChange};
pub use position::{ClusterPosition, InvalidPosition};
pub(crate) use selector::Selector;
pub(crate) use subscription::RESUME_TIMEOUT;
pub use subscription::Subscription;
pub(crate) use table_events::check_followed;
