//! What is done to whole tables: copies, changes of their definitions, transforms, verification; and the
//! functions that are registered for their records.

pub(crate) mod alter;
pub(crate) mod compare;
mod contract;
pub(crate) mod copies;
mod create;
pub(crate) mod declare;
pub(crate) mod functions;
pub(crate) mod record_types;
pub(crate) mod sequence;
pub(crate) mod transform;
pub(crate) mod transform_check;
pub(crate) mod versions;

pub(crate) use contract::contract;
