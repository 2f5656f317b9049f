//! tonic with TLS 1.3 (rustls, ring, AES-256-GCM). The callers share one connection, as Tabularaft's do.
//!
//! The message is `google.protobuf.BytesValue`, which prost decodes without a copy. Client and server make the calls
//! that generated code makes, so no generator is needed.

use std::convert::Infallible;
use std::fs::read;

use bytes::Bytes;
use compare_lines::callers::{self, Caller};
use compare_lines::served::{self, Served};
use compare_lines::{Failure, Line};
use http::uri::PathAndQuery;
use tonic::transport::server::TcpIncoming;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Identity, Server, ServerTlsConfig};
use tonic::{Request, Response, client, server};
use tonic_prost::ProstCodec;
use tower::service_fn;

/// Flow control never makes a caller wait.
const WINDOW_BYTES: u32 = 128 << 20;
/// The default of 16 KiB is slower for large messages, and 2 MiB is no faster.
const FRAME_BYTES: u32 = 256 << 10;

type Codec = ProstCodec<Bytes, Bytes>;

/// Serves calls, and makes them on command.
pub async fn run() -> Result<(), Failure> {
    // hiqlite adds a second provider to the workspace's build of rustls, and rustls then has no default.
    rustls::crypto::ring::default_provider()
        .install_default()
        .map_err(|_| "rustls has a provider already")?;

    let incoming = TcpIncoming::bind(crate::LISTEN.parse()?)?.with_nodelay(Some(true));
    let address = incoming.local_addr()?.to_string();
    let service = service_fn(|request: http::Request<tonic::body::Body>| async {
        let echo =
            service_fn(|request: Request<Bytes>| std::future::ready(Ok(Response::new(request.into_inner()))));
        Ok::<_, Infallible>(server::Grpc::new(Codec::default()).unary(echo, request).await)
    });
    let server = Server::builder()
        .tls_config(ServerTlsConfig::new().identity(Identity::from_pem(read("cert.pem")?, read("key.pem")?)))?
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .max_frame_size(FRAME_BYTES);
    tokio::spawn(server.serve_with_incoming(service, incoming));
    served::serve(Callers, &address).await
}

struct Callers;

impl Served for Callers {
    async fn serve(&mut self, command: &Line) -> Result<Line, Failure> {
        let endpoint = Channel::from_shared(format!("https://{}", command.text("peer")?))?
            .tls_config(ClientTlsConfig::new().ca_certificate(Certificate::from_pem(read("cert.pem")?)))?
            .tcp_nodelay(true)
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES)
            .max_frame_size(FRAME_BYTES);
        let (client, request) = (client::Grpc::new(endpoint.connect().await?), crate::payload(command)?);
        Ok(callers::run(command, |_| Ok(Echo(client.clone(), request.clone()))).await?.to_line())
    }
}

struct Echo(client::Grpc<Channel>, Bytes);

impl Caller for Echo {
    async fn call(&mut self) -> Result<(), Failure> {
        self.0.ready().await?;
        let path = PathAndQuery::from_static("/Echo/Echo");
        let reply = self.0.unary(Request::new(self.1.clone()), path, Codec::default()).await?;
        crate::check(&self.1, reply.get_ref())
    }
}
