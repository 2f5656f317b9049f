//! Carries out what the status tells an operator to do, by its text.

use std::time::Duration;

use tabularaft::admin::protocol::ReadMode;
use tabularaft::{BackupReport, OnExisting, RemoveOptions, RestoreOptions};

use super::records::{Attempt, family_of};
use super::session::Session;

/// How long a node gets to catch up by itself.
const PATIENCE: Duration = Duration::from_secs(10);

/// Does the part of each advice that is to be done at this node.
pub(super) async fn follow(mut session: Session) -> Attempt {
    session.is_advised = true;
    let warnings = warnings_at(&session).await?;
    if warnings
        .iter()
        .any(|warning| warning.contains("prepared for a shutdown of the cluster until it restarts"))
    {
        session.count("advice followed: restart", 1);
        session.node.shutdown().await;
        return Ok(());
    }
    let is_mine = |warning: &&String| {
        session.node.is_leader() || warning.contains(&format!("waits for {},", session.node.name()))
    };
    let mut outdated = warnings.iter().filter(|warning| warning.contains("`store-admin backup FILE"));
    let Some(warning) = outdated.find(is_mine) else { return Ok(()) };
    tokio::time::sleep(PATIENCE).await;
    if !warnings_at(&session).await?.contains(warning) {
        return Ok(());
    }
    let table = warning.split(' ').nth(1).ok_or("the warning names no table")?;
    let (_, restored) = warning.split_once("restore FILE --table ").ok_or("the restore has no table")?;
    let known_as = restored.split([' ', '`']).next().unwrap_or_default();
    let saved = session.file.with_file_name(table);
    if warning.contains(&format!("waits for {},", session.node.name())) {
        // A node that lacks a table refuses the backup of all tables, and advises `--table`.
        let takes_all = warning.contains("backup FILE --read local");
        if !takes_all || session.save(Vec::new(), ReadMode::Local).await.is_err() {
            session.save(vec![known_as.parse()?], ReadMode::Local).await?;
        }
        std::fs::rename(&session.file, saved)?;
    } else if session.node.is_leader() && !saved.try_exists()? {
        let half_joined =
            warning.split_once("`store-admin cluster remove ").ok_or("there is no backup yet")?.1;
        // If that node still makes no backup, it has no copy.
        tokio::time::sleep(2 * PATIENCE).await;
        if !saved.try_exists()? && warnings_at(&session).await?.contains(warning) {
            let name = half_joined.split(' ').next().unwrap_or_default().parse()?;
            session.node.remove(&name, RemoveOptions { force: true, ..RemoveOptions::default() }).await?;
            session.count("advice followed: forced removal", 1);
        }
    } else if session.node.is_leader() && warning.contains("--replace` at the leader") {
        let into = [(known_as.parse()?, table.parse()?)].into();
        let options =
            RestoreOptions { tables: vec![known_as.parse()?], into, on_existing: OnExisting::Replace };
        // Only a table of which the status warns may lose writes, and only those that the copy lacks.
        let is_warned =
            warnings.iter().any(|warning| warning.starts_with(&format!("table {table} is on the disks of")));
        let saved_upto = BackupReport::of_file(&saved)?.log_index;
        if let Some(family) = family_of(table).filter(|_| is_warned) {
            session.model(family, |model| model.expose(session.clock.now_ms(), saved_upto));
        }
        session.client().restore(&saved, &options, |_| {}).await?;
        session.count("advice followed: backup and restore", 1);
    }
    Ok(())
}

/// The warnings of this node, and the advice for it that the operator has last read at the leader.
async fn warnings_at(session: &Session) -> std::io::Result<Vec<String>> {
    let mut warnings = session.client().status().await.map_err(std::io::Error::other)?.warnings;
    let notes = session.file.with_file_name("warnings of the leader");
    if session.node.is_leader() {
        std::fs::write(notes, warnings.join("\n"))?;
    } else if let Ok(noted) = std::fs::read_to_string(notes) {
        warnings.extend(noted.lines().filter(|line| line.contains(" waits for ")).map(str::to_owned));
    }
    Ok(warnings)
}
