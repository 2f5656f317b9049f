//! The broker's route tables beside the same tables in Mnesia. Nodes speak the lines of `benches/compare`.

mod cluster;
mod comparison;
mod node;
mod topics;

pub(crate) use comparison::compare;
pub(crate) use node::serve;
