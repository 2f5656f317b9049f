//! How many Raft snapshots the servers have saved, by their metrics.

use etcd_client::Client;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use compare_lines::{Failure, Line};

const METRIC: &str = "etcd_debugging_snap_save_total_duration_seconds_count ";

/// The reply to `checkpoints`, with a count for each server.
pub(crate) async fn count(endpoint: &str) -> Result<Line, Failure> {
    let mut members = Client::connect([endpoint], None).await?.member_list().await?.members().to_vec();
    // The driver compares two replies server by server.
    members.sort_by_key(|member| member.id());

    let mut counts = Vec::new();
    for member in members {
        counts.push(of_server(member.client_urls().first().ok_or("a server without a URL")?).await?);
    }
    Ok(Line::new("checkpoints").with("counts", counts.join(",")))
}

async fn of_server(url: &str) -> Result<String, Failure> {
    let mut stream = TcpStream::connect(url.trim_start_matches("http://")).await?;
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").await?;
    let mut metrics = String::new();
    stream.read_to_string(&mut metrics).await?;

    let count = metrics.lines().find_map(|line| line.strip_prefix(METRIC));
    Ok(count.ok_or_else(|| format!("{url} has no metric {METRIC}"))?.to_owned())
}
