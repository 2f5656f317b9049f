//! The service behind `broker ctl`. The broker that is asked asks the others, so an operator needs to reach only one.

mod audit;
mod changes;
mod gather;
pub(crate) mod listing;
pub(crate) mod protocol;
mod rows;
mod service;

pub(crate) use service::service;
