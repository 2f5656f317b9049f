//! `shards status`

use tabularaft_shards::Shards;

use crate::failure::{Failure, Outcome};
use crate::output;

pub(super) async fn run(shards: &Shards, json: bool, require_ready: bool) -> Outcome {
    let status = shards.status().await?;
    output::show(json, &status, output::shards::status)?;
    match status.faults.first() {
        Some(fault) if require_ready => Err(Failure::new(format_args!("the shards are not ready: {fault}"))),
        _ => Ok(()),
    }
}
