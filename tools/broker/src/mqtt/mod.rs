//! MQTT 3.1.1 and 5 without I/O: packets, messages, reason codes, and the rules of topics.
//!
//! `decode` and `encode` name the packets of mqtt-protocol-core. All other code sees the one form in `packet`.

pub(crate) mod decode;
pub(crate) mod encode;
pub(crate) mod message;
pub(crate) mod packet;
pub(crate) mod reason;
pub(crate) mod stamp;
pub(crate) mod topic;
