//! The strategies `dns` and `dns-srv`.

mod name_servers;
mod strategy;

pub(crate) use strategy::Dns;
