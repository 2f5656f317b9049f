//! Discovery by UDP: a signed question to a multicast group, and a signed answer from each registered node.

mod answer_limit;
mod datagram;
mod strategy;

pub(crate) use strategy::Multicast;
