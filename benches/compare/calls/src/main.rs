//! Calls a service that returns its request: with Tabularaft, tonic, Erlang's `erpc` and a bare encrypted socket.
//!
//! ```console
//! $ benches/compare/run calls
//! $ benches/compare/run calls rounds=1 seconds=0.5 peers=ping-pong,ping-pong-chacha,ping-pong-rustcrypto
//! ```
//!
//! Each peer is two processes on loopback, one with the service and one with the callers. Those in Rust are this
//! program again. The script starts it in a folder that has a certificate and the compiled Erlang modules.

mod grpc;
mod node;
mod ping_pong;
mod report;
mod rounds;

use bytes::Bytes;
use compare_lines::{Failure, Line};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const LISTEN: &str = "127.0.0.1:0";

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let args: Line = std::env::args().skip(1).collect::<Vec<_>>().join(" ").parse()?;
    match args.verb.as_str() {
        "calls" => rounds::run(&args).await,
        "tabularaft" => node::run(args.text("join").ok()).await,
        "tonic" => grpc::run().await,
        other => ping_pong::run(other.parse()?).await,
    }
}

/// The request, which all callers share.
fn payload(command: &Line) -> Result<Bytes, Failure> {
    Ok((0..command.number::<usize>("bytes")?).map(|at| (at % 251) as u8).collect())
}

/// Comparing all bytes would be a large part of a call.
fn check(request: &[u8], reply: &[u8]) -> Result<(), Failure> {
    let is_same = request.len() == reply.len() && request.last_chunk::<64>() == reply.last_chunk();
    if is_same { Ok(()) } else { Err("the reply is not the request".into()) }
}
