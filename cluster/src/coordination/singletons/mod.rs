//! Tasks that run on one node of the cluster at a time, and periodic jobs on top of them.
//!
//! Start with [`Node::singleton`](crate::Node::singleton) or [`Node::job`](crate::Node::job). The
//! [guide](crate::guide::singletons) has examples.

pub(crate) mod api;
pub(crate) mod clock;
pub(crate) mod context;
mod instance;
pub(crate) mod job;
pub(crate) mod local;
pub(crate) mod placement;
mod supervisor;

pub use api::{Singleton, SingletonHandle};
pub use context::SingletonContext;
pub use job::{JobRun, MissedRuns, Schedule};
pub use placement::SingletonInfo;
