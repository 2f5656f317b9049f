//! The copy mode and the durability that a command names.

use compare_lines::{Failure, Line};
use tabularaft::{CopyMode, Durability};

pub(super) fn copy_mode(command: &Line) -> Result<CopyMode, Failure> {
    match command.text("copy")? {
        "ram" => Ok(CopyMode::Ram),
        "disc" => Ok(CopyMode::Disc),
        other => Err(format!("no such copy mode: {other}").into()),
    }
}

pub(super) fn durability(command: &Line) -> Result<Durability, Failure> {
    Ok(if command.text("syncs")? == "true" { Durability::Synced } else { Durability::Written })
}
