//! Follows the member that gets a copy, or another mode, until the copy can be used. The member works by itself.

use std::sync::Arc;
use std::time::Instant;

use tabularaft_engine::base::backoff::{Backoff, poll_pause};
use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{TableError, WriteError};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::copy_report::{CopyReport, ReportedCopy};
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transfer::outage::Outage;
use tabularaft_schema::{CopyMode, Table};
use tabularaft_store::LogIndex;

use crate::node::health::indexes::awaiting_space_text;

const RETRY_MS_MIN: u64 = 10;
const RETRY_MS_MAX: u64 = 1_000;
/// During a long call, a member is asked this often whether it runs, and has this long for the answer.
const PROBE_EVERY_MS: u64 = 500;
const PROBE_MS: u64 = 2_000;
/// How long the checkpoint of a new copy may take, and for how many of the copy's bytes it gets another millisecond.
const CHECKPOINT_MS: u64 = 30_000;
const CHECKPOINT_BYTES_PER_MS: u64 = 5_000;
/// The member tries a transfer again and again. The command fails after this many failures.
const TRANSFER_FAILURES_MAX: u64 = 3;
/// A member that needs snapshots more often than it can build its indexes would keep the command waiting for ever.
const SNAPSHOTS_MAX: u64 = 3;

/// Receives a phase, in words that the table's name follows, and the progress of that phase.
pub(crate) type OnPhase<'a> = dyn Fn(&str, Progress) + Send + Sync + 'a;

/// A member that the schema has told to hold a table in a mode.
pub(super) struct CopyTarget<'a> {
    pub(super) replica: &'a Arc<Replica>,
    pub(super) member: KnownMember,
    pub(super) table: Arc<Table>,
    mode: CopyMode,
    /// A report from before this index is about an earlier copy.
    ordered_by: LogIndex,
    began: Instant,
    on_phase: &'a OnPhase<'a>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Awaited {
    Records,
    RecordsAndIndexes,
}

/// Why a step of a copy has failed.
pub(super) enum StepFailure {
    /// The step is repeated for the time of an [`Outage`].
    Passing(String),
    Lasting(TableError),
}

impl<'a> CopyTarget<'a> {
    /// This node must have applied the change of the schema.
    pub(super) fn new(
        replica: &'a Arc<Replica>,
        member: KnownMember,
        table: Arc<Table>,
        mode: CopyMode,
        on_phase: &'a OnPhase<'a>,
    ) -> Self {
        let ordered_by = replica.store.view().applied_index();
        Self { replica, member, table, mode, ordered_by, began: runtime::now(), on_phase }
    }

    /// Waits until the copy is loaded, and is on disk if its mode says so.
    pub(super) async fn wait_until_complete(&self, awaited: Awaited) -> Result<ReportedCopy, TableError> {
        loop {
            let copy = self.wait_until_loaded(awaited).await?;
            if !self.mode.is_on_disk() {
                return Ok(copy);
            }

            (self.on_phase)("saving", Progress::default());
            self.through_outage(|| self.checkpoint(copy.held_bytes)).await?;

            // A member that has restarted before its checkpoint begins again.
            let saved = self.through_outage(|| self.report()).await?;
            if saved.is_loaded {
                return Ok(saved);
            }
        }
    }

    pub(super) async fn wait_until_loaded(&self, awaited: Awaited) -> Result<ReportedCopy, TableError> {
        let mut failures_before = u64::MAX;
        let mut snapshots_before = u64::MAX;
        loop {
            let copy = self.through_outage(|| self.report()).await?;
            let Some((phase, progress)) = phase_of(&copy, awaited) else { return Ok(copy) };
            failures_before = failures_before.min(copy.failures);
            self.check_obstacles(&copy, copy.failures - failures_before)?;

            snapshots_before = snapshots_before.min(copy.snapshots);
            self.check_snapshots(copy.snapshots - snapshots_before)?;

            (self.on_phase)(phase, progress);
            runtime::sleep(poll_pause(runtime::now() - self.began)).await;
        }
    }

    /// Repeats a step while its failure may pass, and the copy is still ordered.
    pub(super) async fn through_outage<T, F>(&self, step: impl Fn() -> F) -> Result<T, TableError>
    where
        F: Future<Output = Result<T, StepFailure>>,
    {
        let mut outage = Outage::of_copy_since(self.began);
        let mut backoff = Backoff::new(runtime::ms(RETRY_MS_MIN), runtime::ms(RETRY_MS_MAX));
        loop {
            self.check_ordered()?;
            match step().await {
                Ok(done) => return Ok(done),
                Err(StepFailure::Passing(_)) if outage.is_bearable() => runtime::sleep(backoff.pause()).await,
                Err(StepFailure::Passing(why)) => return Err(TableError::Copy(why)),
                Err(StepFailure::Lasting(error)) => return Err(error),
            }
        }
    }

    pub(super) fn check_ordered(&self) -> Result<(), TableError> {
        if self.replica.tasks.have_ended() {
            let why = "this node has restarted its store; `store-admin table info` shows the copy".to_owned();
            return Err(WriteError::Unknown { why }.into());
        }

        let view = self.replica.store.view();
        if view.schema().table_by_id(self.table.id).and_then(|table| table.mode_on(&self.member.name))
            == Some(self.mode)
        {
            return Ok(());
        }
        Err(TableError::Copy(format!(
            "another command has changed the copy on {} meanwhile, or that node has just started and applied its \
             hold-only list; see `store-admin table info {}`",
            self.member.name, self.table.def.name
        )))
    }

    /// A call that may take long, but ends as soon as the member falls silent.
    pub(super) async fn long_call(
        &self,
        member: &KnownMember,
        call: &Call,
        within_ms: u64,
    ) -> Result<Answer, String> {
        let answer = self.replica.peers.call_within(&member.address, call, within_ms);
        let answer = runtime::unless(self.silence_of(member), answer).await.ok_or("it does not answer")?;
        answer.map_err(|error| error.to_string())
    }

    async fn silence_of(&self, member: &KnownMember) {
        let within_ms = self.replica.config.patience_ms(PROBE_MS);
        loop {
            runtime::sleep(runtime::ms(PROBE_EVERY_MS)).await;
            if self.replica.peers.call_within(&member.address, &Call::Time, within_ms).await.is_err() {
                return;
            }
        }
    }

    async fn report(&self) -> Result<ReportedCopy, StepFailure> {
        let report = CopyReport::ask(self.replica, &self.member, self.table.id).await;
        let report = report.map_err(|why| {
            (self.on_phase)("no answer from the target of", Progress::default());
            self.passing(&why)
        })?;

        let copy =
            report.copy.filter(|copy| report.applied >= self.ordered_by && copy.mode == Some(self.mode));
        copy.ok_or_else(|| self.passing("it lags behind the log, and has not begun the copy"))
    }

    async fn checkpoint(&self, bytes: u64) -> Result<(), StepFailure> {
        let within_ms = CHECKPOINT_MS + bytes / CHECKPOINT_BYTES_PER_MS;
        match self.long_call(&self.member, &Call::Checkpoint, within_ms).await {
            Ok(Answer::Failed(why)) | Err(why) => Err(self.passing(&why)),
            Ok(_) => Ok(()),
        }
    }

    fn passing(&self, why: &str) -> StepFailure {
        StepFailure::Passing(format!("{}: {why}", self.member.name))
    }

    fn check_snapshots(&self, snapshots: u64) -> Result<(), TableError> {
        if snapshots < SNAPSHOTS_MAX {
            return Ok(());
        }

        Err(TableError::Copy(format!(
            "{} does not keep up with the writes: {snapshots} snapshots have replaced its copy of {} before the copy \
             could be used; check that node's disk, or raise log_keep_bytes on the voters",
            self.member.name, self.table.def.name
        )))
    }

    /// Fails for what only an operator can change.
    fn check_obstacles(&self, copy: &ReportedCopy, failures: u64) -> Result<(), TableError> {
        let node = &self.member.name;
        let obstacle = if copy.is_loaded {
            let awaited = copy.index_awaits_bytes.filter(|_| copy.refill.is_none()).map(awaiting_space_text);
            awaited.map(|why| format!("an index of {} does not fit on {node}: {why}", self.table.def.name))
        } else if failures >= TRANSFER_FAILURES_MAX {
            copy.last_failure
                .as_ref()
                .map(|why| format!("the transfer to {node} has failed {failures} times: {why}"))
        } else {
            copy.lack_of_room.clone().filter(|_| self.mode.is_on_disk())
        };
        obstacle.map_or(Ok(()), |why| Err(TableError::Copy(why)))
    }
}

/// `None`: nothing that is awaited is left to do.
fn phase_of(copy: &ReportedCopy, awaited: Awaited) -> Option<(&'static str, Progress)> {
    if copy.is_loaded {
        let indexing = copy.indexing.filter(|_| awaited == Awaited::RecordsAndIndexes);
        return copy.refill.map(|refill| ("loading", refill)).or(indexing.map(|build| ("indexing", build)));
    }

    Some(match copy.transfer {
        None => ("waiting for", Progress::default()),
        Some(transfer) if transfer.records < transfer.records_total => ("copying", transfer),
        Some(_) => ("installing", Progress::default()),
    })
}
