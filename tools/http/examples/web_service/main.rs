//! An axum service on three nodes, and a client that tries it. The guide's chapter "In a web service" explains it.
//!
//! `cargo run -p tabularaft-http --example web_service` ends by itself. With `-- --stay` it serves until Ctrl-C.

mod app;
mod error;
mod jobs;
mod sessions;

use std::net::SocketAddr;
use std::time::Duration;

use tabularaft::{Node, Record};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::app::App;
use crate::jobs::Job;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

const JOBS: u64 = 300;

struct Instance {
    app: App,
    address: SocketAddr,
    serving: JoinHandle<std::io::Result<u64>>,
}

#[tokio::main]
async fn main() -> Outcome {
    let (stop, stopping) = watch::channel(false);
    let first = Instance::start("n1@localhost", None, &stopping).await?;
    let second = Instance::start("n2@localhost", Some(&first), &stopping).await?;
    let third = Instance::start("n3@localhost", Some(&first), &stopping).await?;
    let all = [first, second, third];
    try_sessions(&all).await?;
    tokio::time::timeout(Duration::from_secs(240), try_jobs(&all)).await??;
    if std::env::args().any(|argument| argument == "--stay") {
        tokio::signal::ctrl_c().await?;
    }
    stop.send_replace(true);
    for instance in all {
        assert_eq!(instance.serving.await??, 0, "failures of a worker");
    }
    Ok(())
}

impl Instance {
    /// A deployed instance has a `data_dir`, a `secret`, and a discovery in place of `join`.
    async fn start(name: &str, peer: Option<&Self>, stopping: &watch::Receiver<bool>) -> Outcome<Self> {
        let mut builder = Node::builder(name).diskless().listen("127.0.0.1:0");
        if let Some(peer) = peer {
            builder = builder.join(peer.app.node.listen_address().to_string());
        }
        let app = App::open(builder.start().await?).await?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        println!("{name} has its console at http://{address}/store/");
        Ok(Self { serving: tokio::spawn(app.clone().serve(listener, stopping.clone())), app, address })
    }

    /// Returns the status and the body.
    async fn ask(&self, request: &str, token: &str, body: &str) -> Outcome<(u16, String)> {
        let mut stream = TcpStream::connect(self.address).await?;
        let headers =
            format!("Host: localhost\r\nAuthorization: Bearer {token}\r\nContent-Length: {}", body.len());
        stream.write_all(format!("{request} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes()).await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        let (head, body) = answer.split_once("\r\n\r\n").ok_or("the answer is cut off")?;
        Ok((head.split(' ').nth(1).unwrap_or_default().parse()?, body.to_owned()))
    }
}

async fn try_sessions(all @ [first, second, _]: &[Instance; 3]) -> Outcome {
    assert_eq!(second.ask("GET /store/", "", "").await?.0, 303);
    assert_eq!(second.ask("GET /store/console/", "", "").await?.0, 200);
    assert_eq!(second.ask("GET /jobs", "guessed", "").await?.0, 401);
    let (_, token) = first.ask("POST /login/bob", "", "").await?;
    let window = sessions::present_window();
    for (number, instance) in (1..=sessions::REQUESTS_MAX + 3).zip(all.iter().rev().cycle()) {
        let (status, _) = instance.ask("GET /jobs", &token, "").await?;
        let expected = if number <= sessions::REQUESTS_MAX { 200 } else { 429 };
        assert!(status == expected || (status == 200 && sessions::present_window() != window));
    }
    println!("the three nodes have passed {} requests of one user together", sessions::REQUESTS_MAX);
    Ok(())
}

async fn try_jobs(all @ [first, second, third]: &[Instance; 3]) -> Outcome {
    let (_, token) = first.ask("POST /login/ann", "", "").await?;
    assert_eq!(second.ask("POST /jobs", &token, &"shout this\n".repeat(JOBS as usize)).await?.0, 200);
    let jobs = first.app.jobs.clone();
    let done_by = Job::fields().done_by;
    while jobs.query().filter(done_by.ne(None::<String>)).count()? < JOBS {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    for name in all.iter().map(|instance| instance.app.node.name()) {
        let done = jobs.query().filter(done_by.eq(name.to_string())).count()?;
        println!("{name} has done {done} of {JOBS} jobs");
        assert!(done >= JOBS / 5);
    }
    assert!(third.ask("GET /jobs", &token, "").await?.1.contains("SHOUT THIS"));
    assert_eq!(third.ask("DELETE /jobs/1", &token, "").await?.0, 200);
    assert_eq!(second.ask("DELETE /jobs/1", &token, "").await?.0, 404);
    let thread = std::thread::spawn(move || app::delete_done_jobs(&jobs));
    let deleted =
        tokio::task::spawn_blocking(|| thread.join()).await?.map_err(|_| "the thread has panicked")??;
    assert_eq!(deleted, JOBS - 1);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_nodes_share_sessions_limits_and_jobs() -> Outcome {
        main()
    }

    #[tokio::test]
    async fn a_missing_table_is_a_500_and_a_stopped_node_a_503() -> Outcome {
        let (_stop, stopping) = watch::channel(false);
        let instance = Instance::start("test@localhost", None, &stopping).await?;
        instance.app.node.drop_table(instance.app.sessions.name()).await?;
        assert_eq!(instance.ask("POST /login/ann", "", "").await?.0, 500);
        instance.app.node.shutdown().await;
        assert_eq!(instance.ask("POST /login/ann", "", "").await?.0, 503);
        Ok(())
    }
}
