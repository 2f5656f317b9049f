//! Discovery, the formation lock and the downing lease in etcd, through its JSON gateway.
//!
//! The keys below `PREFIX/CLUSTER/` are `nodes/NAME` with an address, `lock/RANDOM` with a node's name, and `lease`
//! with a holder. Each has an etcd lease, so none is left behind. Persistent: add, never change or reuse.

mod client;
mod gateway;
mod lease;
mod leased_key;
mod strategy;

pub(crate) use client::Client;
pub(crate) use strategy::Etcd;
