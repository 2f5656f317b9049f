//! A list that a shell command prints.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Child;

use crate::address::{excerpt, parse_lines};
use crate::config::CommandConfig;
use crate::discovery::{Discovery, DiscoveryError, DiscoveryFuture, LocalNode};
use crate::system;
use crate::text_file::{read_all, text_of};

pub(crate) struct CommandList(pub(crate) CommandConfig);

impl Discovery for CommandList {
    fn discover<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
        Box::pin(async {
            let timeout_ms = self.0.timeout_ms;
            match tokio::time::timeout(Duration::from_millis(timeout_ms), self.run(node)).await {
                Ok(Ok(output)) => parse_lines("the output of the discovery command", &output),
                Ok(Err(error)) => Err(DiscoveryError(format!("the discovery command failed: {error}"))),
                Err(_) => Err(DiscoveryError(format!(
                    "the discovery command was killed after {timeout_ms} ms; see discovery.command.timeout_ms"
                ))),
            }
        })
    }
}

impl CommandList {
    async fn run(&self, node: &LocalNode) -> io::Result<String> {
        let mut group = system::shell(&self.0.line)
            .env("TABULARAFT_DISCOVERY_CLUSTER", &node.cluster_name)
            .env("TABULARAFT_DISCOVERY_NODE", &node.name)
            .env("TABULARAFT_DISCOVERY_ADDRESS", &node.address)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map(ProcessGroup)?;
        let (stdout, stderr) = group.0.stdout.take().zip(group.0.stderr.take()).expect("both are pipes");
        let (output, errors) = tokio::try_join!(read_all(stdout), read_all(stderr))?;
        let status = group.0.wait().await?;
        if status.success() {
            return text_of(&output);
        }
        Err(io::Error::other(match String::from_utf8_lossy(&errors).trim().lines().next_back() {
            Some(last) => format!("{status}: {}", excerpt(last)),
            None => status.to_string(),
        }))
    }
}

/// Kills an unfinished command with its children when it is dropped.
struct ProcessGroup(Child);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // A child has an id only until it has been waited for, so the id cannot be that of another process.
        if let Some(shell) = self.0.id() {
            system::kill_with_children(shell);
        }
    }
}
