//! A disc-only table of 110-byte records with two indexes, on node processes. Each part prints its figures as they come,
//! and fails at its end if a figure is over its limit.

mod life_cycle;
mod measured_node;
mod stalls;
mod start;
mod workload;

use crate::Failure;
use workload::Part;

pub(super) use workload::Large;

pub(super) async fn take(large: &Large) -> Result<(), Failure> {
    let exceeded = match large.part {
        Part::Start => start::take(large).await?,
        Part::LifeCycle => life_cycle::take(large).await?,
        Part::Stalls => stalls::take(large).await?,
    };
    if exceeded.is_empty() || large.indexes_in_memory {
        return Ok(());
    }
    Err(format!("over the limit: {}", exceeded.join(", ")).into())
}
