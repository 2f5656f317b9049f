//! Runs the commands of a job.

use std::process::Stdio;

use tokio::process::Command;

use crate::Failure;

/// The standard output of a command that must succeed.
pub(super) async fn output_of(command: &mut Command) -> Result<String, Failure> {
    let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await;
    let command = command.as_std();
    let output =
        output.map_err(|error| format!("{} does not start: {error}", command.get_program().display()))?;

    if !output.status.success() {
        let why = String::from_utf8_lossy(&output.stderr);
        return Err(format!("{command:?}: {}: {}", output.status, why.trim()).into());
    }
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}
