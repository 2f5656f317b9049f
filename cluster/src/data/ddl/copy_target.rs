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
use tabularaft_schema::CopyMode;
use tabularaft_store::LogIndex;

use super::resolved_table::ResolvedTable;
use crate::node::health::indexes::no_room_text;

const RETRY_MS_MIN: u64 = 10;
const RETRY_MS_MAX: u64 = 1_000;
/// During a long call, a member is asked this often whether it runs, and has this long for the answer.
const PROBE_EVERY_MS: u64 = 500;
const PROBE_MS: u64 = 2_000;
/// How long the checkpoint of a new copy may take, and for how many of the copy's bytes it gets another millisecond.
const CHECKPOINT_MS: u64 = 30_000;
const CHECKPOINT_BYTES_PER_MS: u64 = 5_000;
/// For how long a checkpoint may complete no step, and for how many records, which it sorts first, it gets another millisecond.
const STALL_MS: u64 = 15_000;
const SORTED_RECORDS_PER_MS: u64 = 500;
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
    pub(super) table: &'a ResolvedTable,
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

impl From<TableError> for StepFailure {
    fn from(error: TableError) -> Self {
        Self::Lasting(error)
    }
}

impl From<StepFailure> for TableError {
    fn from(failure: StepFailure) -> Self {
        match failure {
            StepFailure::Passing(why) => Self::Copy(why),
            StepFailure::Lasting(error) => error,
        }
    }
}

impl<'a> CopyTarget<'a> {
    /// This node must have applied the change of the schema.
    pub(super) fn new(
        replica: &'a Arc<Replica>,
        member: KnownMember,
        table: &'a ResolvedTable,
        mode: CopyMode,
        on_phase: &'a OnPhase<'a>,
    ) -> Self {
        let ordered_by = replica.store.view().applied_index();
        Self { replica, member, table, mode, ordered_by, began: runtime::now(), on_phase }
    }

    /// Waits until the copy is loaded, and is on disk if its mode says so.
    pub(super) async fn wait_until_complete(&self, awaited: Awaited) -> Result<ReportedCopy, StepFailure> {
        loop {
            let copy = self.wait_until_loaded(awaited).await?;
            if !self.mode.is_on_disk() {
                return Ok(copy);
            }

            (self.on_phase)("saving", Progress::default());
            let saving = self.through_outage(|| self.checkpoint(copy.held_bytes));
            runtime::unless(self.stall_of_checkpoint(copy.records), saving)
                .await
                .ok_or_else(|| self.passing("its checkpoint makes no progress"))??;

            // A member that has restarted before its checkpoint begins again.
            let saved = self.through_outage(|| self.report()).await?;
            if saved.is_loaded {
                return saved.lack_of_room.clone().map_or(Ok(saved), |why| Err(TableError::Copy(why).into()));
            }
        }
    }

    pub(super) async fn wait_until_loaded(&self, awaited: Awaited) -> Result<ReportedCopy, StepFailure> {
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
    pub(super) async fn through_outage<T, F>(&self, step: impl Fn() -> F) -> Result<T, StepFailure>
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
                Err(failure) => return Err(failure),
            }
        }
    }

    pub(super) fn check_ordered(&self) -> Result<(), TableError> {
        if self.replica.tasks.have_ended() {
            let why = "this node has restarted its store; `store-admin table info` shows the copy".to_owned();
            return Err(WriteError::Unknown { why }.into());
        }

        let Ok(table) = self.table.current(self.replica) else {
            return Err(TableError::Copy(format!(
                "table {} was dropped or replaced meanwhile",
                self.table.current_name(self.replica)
            )));
        };
        if table.mode_on(&self.member.name) == Some(self.mode) {
            return Ok(());
        }
        if !self.replica.store.view().system().members.contains_key(&self.member.id) {
            return Err(TableError::Copy(format!(
                "{} has left the cluster or rejoined it meanwhile; see `store-admin cluster status`",
                self.member.name
            )));
        }

        Err(TableError::Copy(format!(
            "another command has changed the copy on {} meanwhile, or that node has just started and applied its \
             hold-only list; see `store-admin table info {}`",
            self.member.name,
            self.table.current_name(self.replica)
        )))
    }

    /// A call that may take long, but ends as soon as the member falls silent.
    pub(super) async fn long_call(
        &self,
        member: &KnownMember,
        call: &Call,
        within_ms: u64,
    ) -> Result<Answer, String> {
        let answer = self.replica.peers.call_within(member, call, within_ms);
        let answer = runtime::unless(self.silence_of(member), answer).await.ok_or("it does not answer")?;
        answer.map_err(|error| error.to_string())
    }

    async fn silence_of(&self, member: &KnownMember) {
        let within_ms = self.replica.config.patience_ms(PROBE_MS);
        loop {
            runtime::sleep(runtime::ms(PROBE_EVERY_MS)).await;
            if self.replica.peers.call_within(member, &Call::Time, within_ms).await.is_err() {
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

        if report.has_disk_fault {
            return Err(
                self.passing("its disk is full, has failed or hangs; see `store-admin cluster status`")
            );
        }

        let copy =
            report.copy.filter(|copy| report.applied >= self.ordered_by && copy.mode == Some(self.mode));
        copy.ok_or_else(|| self.passing("it lags behind the log, and has not begun the copy"))
    }

    async fn checkpoint(&self, bytes: u64) -> Result<(), StepFailure> {
        let within_ms = CHECKPOINT_MS + bytes / CHECKPOINT_BYTES_PER_MS;
        match self.long_call(&self.member, &Call::Checkpoint, within_ms).await {
            Ok(Answer::Failed(why) | Answer::NotUnderstood(why)) | Err(why) => Err(self.passing(&why)),
            Ok(_) => Ok(()),
        }
    }

    /// Returns when the member's checkpoint has completed no step for long.
    async fn stall_of_checkpoint(&self, records: u64) {
        let patience =
            runtime::ms(self.replica.config.patience_ms(STALL_MS) + records / SORTED_RECORDS_PER_MS);
        let mut last_steps = None;
        let mut stalls_at = runtime::after(patience);

        while runtime::now() < stalls_at {
            runtime::sleep(runtime::ms(PROBE_EVERY_MS)).await;
            let report = CopyReport::ask(self.replica, &self.member, self.table.id).await;
            let steps = report.ok().map(|report| report.checkpoint_steps);
            if std::mem::replace(&mut last_steps, steps) != steps || steps.is_none() {
                stalls_at = runtime::after(patience);
            }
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
            self.member.name,
            self.table.current_name(self.replica)
        )))
    }

    /// Fails for what only an operator can change.
    fn check_obstacles(&self, copy: &ReportedCopy, failures: u64) -> Result<(), TableError> {
        let node = &self.member.name;
        let obstacle = if copy.is_loaded {
            let awaited = copy.index_awaits_bytes.filter(|_| copy.refill.is_none());
            awaited.map(|free_bytes| no_room_text(&self.table.current_name(self.replica), node, free_bytes))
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
