//! Services, calls, needs, locks and singletons. It imports from `membership` and the layers below it.

// The API pages list methods in this order. The empty lines keep rustfmt from sorting.
pub mod services;

pub mod calls;
pub(crate) mod error;
pub mod locks;
pub mod needs;
pub mod registry;
pub mod singletons;
pub(crate) mod state;
