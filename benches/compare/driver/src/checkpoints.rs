//! Writes at a fixed rate while checkpoints run: a run counts only if it had both.

use compare_lines::{Failure, Figures, Line};

use crate::peers::Cluster;

/// Writes a second, well below what the slowest peer sustains on two cores.
pub const RATE: u32 = 500;
/// A run lasts at least this long, so that five writes are slower than its p99.9.
pub const SECONDS_MIN: f64 = 10.0;
/// The share of the writes that must end within the run.
const HELD_SHARE: f64 = 0.95;
/// On every node. The first checkpoint may have begun before the run.
const CHECKPOINTS_MIN: i64 = 2;

/// Runs the command on the leader. Returns its figures, and how many checkpoints each node made meanwhile.
///
/// # Errors
///
/// When a write failed, the rate was not held, or a node made too few checkpoints.
pub async fn run(cluster: &mut Cluster, command: &Line) -> Result<(Figures, Vec<i64>), Failure> {
    let before = counts(cluster, command).await?;
    let leader = cluster.leader(command.text("table")?).await?;
    let figures = Figures::from_line(&leader.ask(command).await?)?;
    let after = counts(cluster, command).await?;

    let made: Vec<_> = after.iter().zip(before).map(|(after, before)| after - before).collect();
    check(figures.per_second, &made)?;
    Ok((figures, made))
}

/// The command's form says which kind of checkpoint counts.
async fn counts(cluster: &mut Cluster, command: &Line) -> Result<Vec<i64>, Failure> {
    let mut question = command.clone();
    question.verb = "checkpoints".to_owned();
    let mut counts = Vec::new();
    for node in &mut cluster.nodes {
        counts.extend(node.ask(&question).await?.numbers("counts")?);
    }
    Ok(counts)
}

fn check(per_second: f64, made: &[i64]) -> Result<(), Failure> {
    if per_second < f64::from(RATE) * HELD_SHARE {
        return Err(format!("only {per_second:.0} of {RATE} writes a second ended in time").into());
    }
    if made.iter().min().is_none_or(|fewest| *fewest < CHECKPOINTS_MIN) {
        return Err(
            format!("the nodes made {made:?} checkpoints, and each must make {CHECKPOINTS_MIN}").into()
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::check;

    #[test]
    fn a_run_counts_only_with_its_rate_and_checkpoints_on_every_node() {
        assert!(check(498.0, &[5, 4, 5]).is_ok());
        assert!(check(450.0, &[5, 4, 5]).is_err());
        assert!(check(498.0, &[5, 0, 5]).is_err());
        assert!(check(498.0, &[]).is_err());
    }
}
