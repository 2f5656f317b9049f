//! Services, calls, needs, locks and singletons. It imports from `membership` and the layers below it.

pub mod calls;
pub(crate) mod error;
pub mod locks;
pub mod needs;
pub mod registry;
pub mod services;
pub mod singletons;
pub(crate) mod state;
