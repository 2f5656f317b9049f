//! JSON over HTTP or HTTPS, for etcd and Kubernetes: one connection for each request.

mod server;
mod tls;

pub(crate) use server::{Response, Server};
pub(crate) use tls::TlsFiles;
