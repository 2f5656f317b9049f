//! `migrate`: converts data directories and backups of commit bfaa1c0, the last build before release 0.1.0.
//!
//! No decoder of that layout is in this program. The old program runs on copies and dumps them as text, which is
//! loaded into new nodes. All of these nodes listen on loopback, with a secret that is made for the occasion.

mod new_cluster;
mod old_cluster;
mod old_directory;
mod old_program;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use new_cluster::NewCluster;
use old_cluster::OldCluster;
use old_directory::OldDirectory;
use old_program::OldProgram;
use tabularaft::BackupReader;
use tabularaft::error::BackupError;
use tabularaft::internal::store::os::directory_sync::sync_dir;
use tabularaft::internal::store::{DataDir, DataDirError};
use tempfile::TempDir;

use crate::args::MigrateArgs;
use crate::failure::{Context, Failure, Outcome};
use crate::output;

/// The largest record that any node accepts, so that no setting of the old nodes is needed.
const RECORD_BYTES_MAX: u32 = 8 * 1024 * 1024;

/// The result is made in a temporary folder beside its path and renamed at the end, so a failure leaves nothing.
pub(super) async fn run(args: &MigrateArgs) -> Outcome {
    let into = &args.into;
    if into.symlink_metadata().is_ok() {
        return Err(Failure::new(format_args!("{} exists already: give --into a new path", into.display())));
    }
    let parent = into.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let work = TempDir::with_prefix_in(".migrate-", parent);
    let work = work.context(format_args!("cannot write in {}", parent.display()))?;
    let program = OldProgram::new(&args.old_program, work.path()).await?;
    let made = work.path().join("made");
    let report = match args.sources.as_slice() {
        [file] if file.is_file() => backup(&program, file, work.path(), &made).await?,
        sources => directories(&program, sources, work.path(), &made).await?,
    };
    let renamed = fs::rename(&made, into).and_then(|()| sync_dir(parent));
    renamed.context(format_args!("cannot write {}", into.display()))?;
    output::print(&format!("migrated into {}: {report}\n", into.display()))
}

async fn backup(program: &OldProgram, file: &Path, work: &Path, made: &Path) -> Outcome<String> {
    match BackupReader::open(file) {
        Err(BackupError::OlderLayout { .. }) => {}
        Err(error) => return Err(Failure::of(&error)),
        Ok(_) => {
            return Err(Failure::new(format_args!(
                "{} needs no migration: this build reads it",
                file.display()
            )));
        }
    }
    let dump = work.join("all.ndjson");
    program.dump_backup(file, &dump).await?;
    new_cluster::backup_of(&dump, made).await?;
    let report = tabularaft::backup::BackupReport::of_file(made).map_err(|error| Failure::of(&error))?;
    Ok(format!("{} of {}", output::records(report.records), output::tables(report.tables.len())))
}

async fn directories(program: &OldProgram, sources: &[PathBuf], work: &Path, made: &Path) -> Outcome<String> {
    let copy =
        |(number, source): (usize, &PathBuf)| OldDirectory::copy(source, work.join(format!("old-{number}")));
    let copies = sources.iter().enumerate().map(copy).collect::<Outcome<Vec<_>>>()?;
    let old = OldCluster::read(program, copies, work).await?;
    // Directories keep their names, unless two have the same one.
    let names: BTreeSet<_> =
        old.members.iter().filter_map(|member| member.dir.original.file_name()).collect();
    let name = |dir: &OldDirectory| match dir.original.file_name().filter(|_| names.len() == sources.len()) {
        Some(name) => PathBuf::from(name),
        None => PathBuf::from(dir.identity.node.as_str()),
    };
    let targets: Vec<PathBuf> = old.members.iter().map(|member| made.join(name(&member.dir))).collect();
    create_like_originals(&old, sources, made, &targets).map_err(|error| Failure::of(&error))?;
    NewCluster::make(&old, &targets, program.secret_file()).await?;
    let lines =
        old.members.iter().map(|member| format!("{} in {}", member.name(), name(&member.dir).display()));
    let absent = old.absent.iter().map(|name| format!("{name} was not given, and must join again"));
    Ok(lines.chain(absent).collect::<Vec<_>>().join("; "))
}

/// Gives each new directory the owner of its old node, and the folder around them the owner of the first source. The nodes
/// that fill the directories keep those owners.
fn create_like_originals(
    old: &OldCluster,
    sources: &[PathBuf],
    made: &Path,
    targets: &[PathBuf],
) -> Result<(), DataDirError> {
    if let Some(first) = sources.first() {
        DataDir::create_like(made, &first.join("identity"))?;
    }

    for (member, target) in old.members.iter().zip(targets) {
        DataDir::create_like(target, &member.dir.original.join("identity"))?;
    }
    Ok(())
}
