//! The file of a backup that a command reads. A restore checks all of it before it loads any, so one from a pipe or from S3 is
//! first copied to a temporary folder.

use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::path::{MAIN_SEPARATOR, Path, PathBuf};

use tabularaft::admin::AdminClient;
use tabularaft::backup::BackupLocation;
use tabularaft::error::BackupFailure;
use tempfile::TempDir;

use crate::args::SourceArgs;
use crate::failure::{Context as _, Failure, Outcome};
use crate::{output, system};

pub(crate) struct BackupSource {
    pub(crate) file: PathBuf,
    /// The name of the backup, if it was chosen among scheduled ones.
    pub(crate) chosen: Option<String>,
    /// The highest epoch among the scheduled backups of its cluster's name.
    pub(crate) highest_epoch: Option<u16>,
    /// The folder whose newest backup this is.
    newest_of: Option<BackupLocation>,
    copy: Option<TempDir>,
}

pub(crate) fn is_url(path: &Path) -> bool {
    path.to_string_lossy().contains("://")
}

fn is_pipe(path: &Path) -> bool {
    path == Path::new("-") || system::is_named_pipe(path)
}

impl BackupSource {
    pub(crate) fn is_copied(args: &SourceArgs) -> bool {
        is_url(&args.file) || is_pipe(&args.file)
    }

    pub(crate) async fn open(args: &SourceArgs) -> Outcome<Self> {
        system::check_usable(&args.file)?;
        if is_url(&args.file) || args.file.is_dir() {
            return Self::scheduled(args).await;
        }
        if args.cluster.is_some() || args.at.is_some() {
            return Err(Failure::usage(format_args!(
                "--cluster and --at choose among scheduled backups, and {} is neither a folder nor s3://BUCKET/PREFIX",
                args.file.display()
            )));
        }
        if is_pipe(&args.file) {
            Self::piped(args.file.clone()).await
        } else {
            Ok(Self {
                file: args.file.clone(),
                chosen: None,
                highest_epoch: None,
                newest_of: None,
                copy: None,
            })
        }
    }

    async fn scheduled(args: &SourceArgs) -> Outcome<Self> {
        let failed = |failure: BackupFailure| Failure::of(&failure);
        let location = BackupLocation::open(&args.file.to_string_lossy(), args.s3.instance_credentials)
            .map_err(failed)?;
        let chosen = location.choose(args.cluster.as_deref(), args.at).await.map_err(failed)?;
        chosen.warnings.iter().for_each(|warning| output::warn(warning));

        let backup = chosen.backup;
        let copy = is_url(&args.file).then(temporary_folder).transpose()?;
        let file = match &copy {
            Some(folder) => location.fetch(&backup, folder.path()).await.map_err(failed)?,
            None => args.file.join(&backup.name),
        };
        let newest_of = (copy.is_none() && args.at.is_none()).then_some(location);
        Ok(Self {
            file,
            chosen: Some(backup.name),
            highest_epoch: Some(chosen.highest_epoch),
            newest_of,
            copy,
        })
    }

    /// Warns if the cluster knows of a later backup than the folder has, as when each member writes to its own disk.
    pub(crate) async fn warn_if_stale(&self, client: &AdminClient) {
        let Some(folder) = &self.newest_of else { return };
        // The status first, so that a backup which is taken meanwhile is in the list too.
        let Ok(status) = client.status().await else { return };
        let Ok(mut backups) = folder.list().await else { return };

        let cluster_id = format!("{:032x}", status.position.cluster_id());
        backups.retain(|backup| backup.cluster_id == cluster_id);
        let is_own = backups.iter().any(|backup| self.chosen.as_ref() == Some(&backup.name));
        let known_unix_ms = status.nodes.iter().filter_map(|node| node.last_backup_unix_ms).max();
        if is_own && known_unix_ms > backups.iter().map(|backup| backup.created_unix_ms).max() {
            output::warn(
                "the cluster's last good backup is not in this folder; it was taken with `store-admin backup`, or by a \
                 member that does not share the folder",
            );
        }
    }

    async fn piped(pipe: PathBuf) -> Outcome<Self> {
        let is_stdin = pipe == Path::new("-");
        if is_stdin && io::stdin().is_terminal() {
            return Err(Failure::usage("stdin is a terminal; pipe a backup in, or name its file"));
        }
        let folder = temporary_folder()?;
        let file = folder.path().join("the piped backup");
        let mut out = File::create(&file).context(no_room())?;
        let mut copy = move || {
            if is_stdin {
                io::copy(&mut io::stdin(), &mut out)
            } else {
                io::copy(&mut File::open(&pipe)?, &mut out)
            }
        };
        // The runtime would wait for a blocking task at a signal, and so for the end of the pipe.
        let (done, copied) = tokio::sync::oneshot::channel();
        std::thread::spawn(move || done.send(copy()));
        copied.await.map_err(Failure::new)?.context(no_room())?;
        Ok(Self { file, chosen: None, highest_epoch: None, newest_of: None, copy: Some(folder) })
    }

    /// Without the path of the copy, and with the way out.
    pub(crate) fn failure(&self, failure: &BackupFailure) -> Failure {
        let mut message = Failure::of(failure).message().to_owned();
        if let Some(folder) = &self.copy {
            message = message.replace(&format!("{}{MAIN_SEPARATOR}", folder.path().display()), "");
        }
        if self.chosen.is_some()
            && matches!(failure, BackupFailure::File(_) | BackupFailure::NotInBackup { .. })
        {
            message += "; --at chooses an earlier backup";
        }
        Failure::Said(message)
    }
}

fn temporary_folder() -> Outcome<TempDir> {
    let mut folder = tempfile::Builder::new();
    system::make_private(&mut folder);
    folder.prefix("store-admin-").tempdir().context(no_room())
}

fn no_room() -> String {
    let variable = system::TEMPORARY_FOLDER_VARIABLE;
    format!("cannot copy the backup to a temporary folder; {variable} names one with room for it")
}
