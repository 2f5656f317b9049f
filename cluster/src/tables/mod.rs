//! What is done to whole tables: copies, changes of their definitions, transforms, verification; and the
//! functions that are registered for their records.

pub(crate) mod alter;
pub(crate) mod compare;
pub(crate) mod copies;
pub(crate) mod functions;
pub(crate) mod transform;
pub(crate) mod transform_check;
