//! Offline recovery of stopped nodes: after a lost majority, and of damaged data.
//!
//! ```no_run
//! use tabularaft::recover::Survivor;
//!
//! let survivor = Survivor::open("data".as_ref())?;
//! let plan = survivor.plan(&["n1@host".parse()?])?;
//! println!("{plan}");                       // what may be lost
//! let record = survivor.recover(&plan)?;      // the other members are given up
//! println!("cluster {:032x} is {:032x} now", record.former_id, record.cluster_id);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod damaged;
mod error;
pub(crate) mod former_names;
mod plan;
mod survivor;

pub use damaged::{DamagedNode, RetiredData};
pub use error::RecoverError;
pub use plan::{LostMember, Plan};
pub use survivor::Survivor;

#[doc(hidden)]
#[expect(deprecated, reason = "the former names are kept")]
pub use former_names::Aside;
