//! The network around node processes: ports, namespaces, slow links and silent connections.

pub mod namespaces;
pub mod relay;
pub mod reserved_port;
pub mod silence;
