//! Recovery of a stopped node. Its public names are those of `tabularaft::recover`.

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
