//! Wires the layers into a running node: the builder, the listener, the background tasks and the order of stopping. No layer
//! imports from it.

pub(crate) mod advertise;
pub(crate) mod background;
mod backups;
mod bring_up;
pub(crate) mod builder;
mod compiler_hints;
mod contained;
#[cfg(feature = "test-hooks")]
pub mod decoders;
pub(crate) mod listen;
mod overrides;
pub(crate) mod rpc;
pub(crate) mod stop;
mod stored_role;
#[cfg(any(test, feature = "test-hooks"))]
pub(crate) mod testing;
mod threads;
