//! Recovery of a stopped node, and the epoch that a recovery or a restore raises. The public names are those of `tabularaft::recover`.

mod consequences;
mod damaged;
pub(crate) mod epoch;
mod error;
pub(crate) mod former_member;
pub(crate) mod plan;
mod sequences;
mod survivor;

pub use consequences::Consequences;
pub use damaged::{DamagedNode, RetiredData};
#[doc(no_inline)]
pub use error::RecoverError;
pub use plan::{LostMember, Plan};
pub use survivor::Survivor;
