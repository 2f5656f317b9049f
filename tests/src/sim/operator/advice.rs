//! Carries out the next step of the status.

use std::path::PathBuf;
use std::time::Duration;

use tabularaft::admin::protocol::ReadMode;
use tabularaft::admin::{AdvisedAction, ClusterStatus, NextStep};
use tabularaft::backup::BackupReport;
use tabularaft::{OnExisting, RemoveOptions, RestoreOptions};

use super::records::{Attempt, family_of};
use super::session::Session;

/// How long a node gets to catch up by itself.
const PATIENCE: Duration = Duration::from_secs(10);

/// Does the part of the advice that is to be done at this node. Other events start the stopped nodes.
pub(super) async fn follow(mut session: Session) -> Attempt {
    session.is_advised = true;
    let status = status_at(&session).await?;
    if status.coded_warnings.iter().any(|warning| warning.code == "shutdown-prepared") {
        session.count("advice followed: restart", 1);
        session.node.shutdown().await;
        return Ok(());
    }

    let Some(restore) = advised(&status, "restore") else { return Ok(()) };
    let is_holder = restore.node == *session.node.name();
    if !(is_holder || session.node.is_leader()) || !is_advised_after(&session, PATIENCE, restore).await? {
        return Ok(());
    }

    let file = backup_file(&session, restore);
    if is_holder {
        session.save(restore.tables.keys().cloned().collect(), ReadMode::Local).await?;
        std::fs::rename(&session.file, file)?;
    } else if file.try_exists()? {
        replace_tables(&session, &status, restore).await?;
    } else if let Some(removal) = advised(&status, "force-remove") {
        // If that node still makes no backup, it has no copy.
        if is_advised_after(&session, 2 * PATIENCE, restore).await? && !file.try_exists()? {
            session
                .node
                .remove(&removal.node, RemoveOptions { force: true, ..RemoveOptions::default() })
                .await?;
            session.count("advice followed: forced removal", 1);
        }
    }
    Ok(())
}

async fn replace_tables(session: &Session, status: &ClusterStatus, restore: &AdvisedAction) -> Attempt {
    let file = backup_file(session, restore);
    let saved_upto = BackupReport::of_file(&file)?.log_index;

    // Only a table of which the status warns may lose writes, and only those that the copy lacks.
    let warned = restore.tables.values().filter(|table| status.on_few_disks.contains_key(*table));
    for family in warned.filter_map(|table| family_of(table.as_str())) {
        session.model(family, |model| model.expose(session.clock.now_ms(), saved_upto));
    }

    for table in restore.tables.values() {
        session.client_log.note_restore(table.as_str());
    }

    let options = RestoreOptions {
        tables: restore.tables.keys().cloned().collect(),
        into: restore.tables.clone().into_iter().collect(),
        on_existing: OnExisting::Replace,
    };
    session.client().restore(&file, &options, |_| {}).await?;
    for table in restore.tables.values() {
        session.client_log.note_restored(table.as_str());
    }

    std::fs::remove_file(file)?;
    session.count("advice followed: backup and restore", 1);
    Ok(())
}

fn backup_file(session: &Session, restore: &AdvisedAction) -> PathBuf {
    session.file.with_file_name(restore.node.as_str())
}

/// An action of the last resort for a table that waits.
fn advised<'a>(status: &'a ClusterStatus, code: &str) -> Option<&'a AdvisedAction> {
    let step = status.next_step.as_ref().filter(|step| step.code == "table-waits")?;
    step.last_resort.iter().find(|action| action.code == code)
}

async fn is_advised_after(
    session: &Session,
    pause: Duration,
    restore: &AdvisedAction,
) -> std::io::Result<bool> {
    tokio::time::sleep(pause).await;
    let status = status_at(session).await?;
    Ok(advised(&status, "restore")
        .is_some_and(|now| now.node == restore.node && now.tables == restore.tables))
}

/// The status of this node, with the next step that the operator has last read at the leader.
async fn status_at(session: &Session) -> std::io::Result<ClusterStatus> {
    let mut status = session.client().status().await.map_err(std::io::Error::other)?;
    let notes = session.file.with_file_name("next step of the leader");

    if session.node.is_leader() {
        std::fs::write(notes, serde_json::to_vec(&status.next_step)?)?;
    } else if let Ok(noted) = std::fs::read(notes) {
        status.next_step = serde_json::from_slice::<Option<NextStep>>(&noted)?;
    }
    Ok(status)
}
