//! What `tabularaft-http` and `store-admin` need of a node beyond its public interface. Nothing of it is stable.

mod batch;
mod condition;
mod copy_review;
mod documents;
mod open_table;
mod patch;
mod reads;
mod session;
mod writes;

pub use condition::{Condition, Versions};
pub use copy_review::CopyReview;
pub use documents::change_json;
pub use reads::{KeyRange, RecordPage, RecordQuery};
pub use session::{Session, is_leaving};
pub use tabularaft_engine::base::budget::{Part, Share};
pub use tabularaft_engine::base::system::resident_bytes;
pub use tabularaft_schema::__private::Integers;
pub use writes::{Body, Changed, WriteFailure};

pub use super::backup::stopped_node::StoppedNode;
pub use super::client::link::Link;
pub use crate::data::ddl::copies::CopyResult;
pub use crate::data::ddl::copy_room::CopyPlan;
