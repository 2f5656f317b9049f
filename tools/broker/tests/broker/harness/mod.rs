//! Brokers as processes, and a client that shows each packet.
//!
//! A method panics when it fails or has waited for [`PATIENCE`], unless its name begins with `try_`.

mod client;
mod cluster;
mod network;
mod options;
mod process;

pub(crate) use client::{Client, message, retained, text};
pub(crate) use cluster::Cluster;
pub(crate) use options::Options;
pub(crate) use process::Broker;
pub(crate) use rumqttc::v5::mqttbytes::{QoS, v5 as packets};
pub(crate) use tabularaft_tests::PATIENCE;
