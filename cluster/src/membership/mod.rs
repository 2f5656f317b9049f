//! The members of a cluster: their states, labels and reachability, and the options of joins and removals.
//!
//! A node joins with [`NodeBuilder::join`](crate::NodeBuilder::join), or finds its cluster by [discovery](crate::discovery).
//! [`Node::membership`](crate::Node::membership) returns the members, and
//! [`Node::subscribe_members`](crate::Node::subscribe_members) follows them.

pub(crate) mod changes;
pub(crate) mod downing;
pub(crate) mod drain;
pub(crate) mod failure_detector;
pub(crate) mod formation;
pub(crate) mod recover;
pub(crate) mod roster;
pub(crate) mod rules;
pub(crate) mod standing;
pub(crate) mod state;

pub use changes::LocalData;
pub use changes::join_checks::JoinCheck;
pub use failure_detector::reachability::{Reachability, ReachabilityEvent};
pub use roster::subscription::{MemberSubscription, MemberUpdate};
pub use tabularaft_engine::rpc::member_outcome::{Joined, RemoveOptions, Removed};
pub use tabularaft_schema::NodeId;
pub use tabularaft_store::{Incarnation, LabelOverride, MemberStatus, RemovalReason};

pub use crate::data::member_view::event::{MemberEvent, MemberEventKind};
pub use crate::data::member_view::ring::Ring;
pub use crate::data::member_view::snapshot::{MemberInfo, Membership};
