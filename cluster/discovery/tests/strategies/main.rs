//! Every strategy against real parts: `cargo test -p tabularaft-discovery --all-features`.

#![cfg(test)]

mod api_server;
mod certificates;
mod config;
mod dns;
mod etcd;
mod etcd_server;
mod harness;
mod kubernetes;
mod lists;
mod multicast;
