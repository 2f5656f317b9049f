//! Measures one job of one contestant.

use std::fs;
use std::time::{Duration, Instant};

use compare_lines::process;

use super::contestant::Contestant;
use super::job::Job;
use crate::Failure;

/// The kernel counts CPU time in steps of 10 ms, so a job that can be repeated runs for at least this long.
const REPEATED_FOR: Duration = Duration::from_millis(500);
/// A contestant is idle if it uses at most one step of CPU time within this time.
const IDLE_FOR: Duration = Duration::from_millis(200);
const IDLE_CPU_SECONDS: f64 = 0.015;
const IDLE_WITHIN: Duration = Duration::from_secs(300);

/// Times are in seconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    /// Until the store has answered.
    pub(super) answered: f64,
    /// Until the end of the checkpoint that follows the answer.
    pub(super) checkpointed: f64,
    /// Of the store's process and of the commands, until the store is idle again.
    pub(super) cpu: f64,
    /// Of the store's process; 0 without such a process.
    pub(super) peak_mib: f64,
}

impl Sample {
    /// Leaves the contestant idle and without unsaved changes, so that no later job pays for this job.
    pub(super) async fn take(
        contestant: &mut impl Contestant,
        job: Job,
        records: u64,
    ) -> Result<Self, Failure> {
        let holder = contestant.process_id();
        holder.map(reset_peak_memory).transpose()?;
        let cpu_before = cpu_seconds(holder)?;
        let began = Instant::now();

        let mut answer = contestant.run(job).await?;
        let mut runs = 1.0;
        while job.can_be_repeated() && began.elapsed() < REPEATED_FOR {
            answer = contestant.run(job).await?;
            runs += 1.0;
        }
        let answered = began.elapsed().as_secs_f64() / runs;

        let mut checkpointed = answered;
        if job.changes_the_table() {
            contestant.checkpoint().await?;
            checkpointed = began.elapsed().as_secs_f64();
            await_idle(holder).await?;
        }
        let cpu = (cpu_seconds(holder)? - cpu_before) / runs;
        let peak_mib = holder.map_or(Ok(0.0), peak_mib)?;

        let (found, expected) = (contestant.count(job, &answer).await?, job.expected_count(records));
        if found != expected {
            return Err(format!("the result has {found} records instead of {expected}").into());
        }
        Ok(Self { answered, checkpointed, cpu, peak_mib })
    }
}

/// Some work outlasts the checkpoint, such as freeing the table that a restore has replaced.
async fn await_idle(holder: Option<u32>) -> Result<(), Failure> {
    let Some(holder) = holder else { return Ok(()) };
    let began = Instant::now();
    while began.elapsed() < IDLE_WITHIN {
        let before = process::cpu_seconds(holder)?;
        tokio::time::sleep(IDLE_FOR).await;
        if process::cpu_seconds(holder)? - before < IDLE_CPU_SECONDS {
            return Ok(());
        }
    }
    Err(format!("the store is still busy {IDLE_WITHIN:?} after its checkpoint").into())
}

fn cpu_seconds(holder: Option<u32>) -> Result<f64, Failure> {
    Ok(holder.map_or(Ok(0.0), process::cpu_seconds)? + cpu_seconds_of_ended_children()?)
}

/// The fields `cutime` and `cstime`.
fn cpu_seconds_of_ended_children() -> Result<f64, Failure> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let (_, fields) = stat.rsplit_once(") ").ok_or("no name in stat")?;
    fields.split(' ').skip(13).take(2).map(|ticks| Ok(ticks.parse::<f64>()? / 100.0)).sum()
}

/// Lowers `VmHWM` to the present resident size.
fn reset_peak_memory(process: u32) -> Result<(), Failure> {
    Ok(fs::write(format!("/proc/{process}/clear_refs"), "5")?)
}

fn peak_mib(process: u32) -> Result<f64, Failure> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let kib = status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1);
    Ok(kib.ok_or("no VmHWM")?.parse::<f64>()? / 1024.0)
}
