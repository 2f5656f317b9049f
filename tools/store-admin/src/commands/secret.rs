//! `secret …`

use std::fs;
use std::path::Path;

use tabularaft::Secret;
use tabularaft::internal::store::os::directory_sync::sync_dir;

use crate::args::SecretCommand;
use crate::failure::{Context, Failure, Outcome};
use crate::{output, system};

pub(super) fn run(command: &SecretCommand) -> Outcome {
    let failure = |error| Failure::of(&error);
    match command {
        SecretCommand::New { file } => {
            Secret::generate().and_then(|secret| secret.save_new(file)).map_err(failure)?;
            output::print(&format!(
                "wrote a new cluster secret to {}; give this file to every node and to store-admin with --secret-file\n",
                file.display()
            ))
        }
        SecretCommand::BeginRotation { file } => {
            let both = Secret::load(file).and_then(|secret| secret.begin_rotation()).map_err(failure)?;
            let both = both
                .ok_or("it has two secrets already; finish with `secret end-rotation`")
                .context(file.display())?;
            replace(
                file,
                &both,
                "; when `cluster status` shows both on all of them, run `secret end-rotation`",
            )
        }
        SecretCommand::EndRotation { file } => {
            let new = Secret::load(file).map_err(failure)?.end_rotation();
            replace(
                file,
                &new.ok_or("it has one secret; start with `secret begin-rotation`")
                    .context(file.display())?,
                "",
            )
        }
    }
}

/// Replaces the file in one step, and keeps its owner and its mode.
fn replace(path: &Path, secret: &Secret, next_step: &str) -> Outcome {
    let replaced = || -> Result<(), Box<dyn std::error::Error>> {
        let file = fs::canonicalize(path)?;
        let (before, folder) = (fs::metadata(&file)?, file.parent().ok_or("it is no file")?);
        let scratch = tempfile::tempdir_in(folder)?;
        let next = scratch.path().join("secret");
        secret.save_new(&next)?;
        system::copy_access(&before, &next)?;
        fs::rename(&next, &file)?;
        Ok(sync_dir(folder)?)
    };
    replaced().context(format_args!("cannot replace {}", path.display()))?;
    output::print(&format!(
        "{} has {}; give it to every node, and {}{next_step}\n",
        path.display(),
        secret.fingerprints().join(" and "),
        system::RELOAD_NODES
    ))
}
