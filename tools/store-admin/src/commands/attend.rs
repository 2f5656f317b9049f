//! What a program does beside its running node: HTTP, SIGHUP, and backups.

use std::convert::Infallible;
use std::path::Path;

use tabularaft::backup::BackupLocation;
use tabularaft::{BackupSchedule, Node, Secret};
use tabularaft_http::Server;

use crate::failure::{Failure, Outcome};
use crate::system::Hangups;

/// Serves HTTP, and reads the secret and the certificate again at each SIGHUP.
///
/// # Cancel safety
/// Dropping the future closes the HTTP connections.
pub(crate) async fn attend(
    node: &Node,
    http: Option<&Server>,
    secret_file: Option<&Path>,
    mut hangups: Hangups,
) -> Infallible {
    let reloading = async {
        while hangups.recv().await.is_some() {
            if let Some(Err(error)) = http.map(Server::reload) {
                tracing::error!(%error, "the certificate is not reloaded; correct it and send SIGHUP again");
            }
            if let Some(file) = secret_file
                && let Err(error) = reload_secret(node, file).await
            {
                tracing::error!(%error, "the secret is not reloaded; correct it and send SIGHUP again");
            }
        }
        std::future::pending().await
    };
    let Some(server) = http else { return reloading.await };
    // Neither arm ends.
    tokio::select! {
        never = server.serve(node) => never,
        never = reloading => never,
    }
}

async fn reload_secret(node: &Node, file: &Path) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    // The file may be a pipe, which has no writer this time.
    if !std::fs::metadata(file)?.is_file() {
        return Err(format!("{} is no regular file", file.display()).into());
    }
    Ok(node.set_secret(Secret::load(file)?).await?)
}

/// Refuses a schedule that cannot work, before the node starts and perhaps joins a cluster.
pub fn check_backups(schedule: Option<&BackupSchedule>) -> Outcome {
    let Some(schedule) = schedule else { return Ok(()) };
    schedule.validate().map_err(Failure::new)?;
    BackupLocation::open(&schedule.to, schedule.instance_credentials).map(drop).map_err(Failure::new)
}
