//! The leader's checks of all records of a table, which run beside the writes; see decision 0014.
//!
//! A request that needs such a check is exclusive, so the view of its decision has all that was decided. Each time that the
//! request comes, the check takes one step with that view and the keys that were written since the step before. A long step
//! runs in the background, and the request is rejected as one to be sent again. A short step runs at once, and if it ends the
//! check, the change is decided before any other write.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt;
use tabularaft_schema::{SchemaChange, Table, TableId};
use tabularaft_store::{Effect, SortSpace, TableView, View};

use super::activation_check::ActivationCheck;
use super::record_check::{RecordCheck, WrittenKeys};
use super::rejection::{Rejection, name, not_applicable};
use super::transform_check::{Reshaping, ReshapingCheck};
use crate::base::task::Task;
use crate::base::{logging, runtime, simulation};

/// What a step may cost while all writes wait, and what the scan of a step in the background costs.
const COST_AT_ONCE: u64 = 2_000;
const COST_IN_BACKGROUND: u64 = 250_000;
/// Further checks wait for a place, since each has buffers of its own.
const CHECKS_MAX: usize = 4;
/// A check ends if its request has not come for this long.
pub(super) const ABANDONED_AFTER: Duration = Duration::from_secs(30);

/// A change that may be logged only if no record of its table is in the way.
#[derive(Clone)]
pub(super) struct UncheckedChange {
    pub(super) table: TableId,
    /// The activation of a unique index, or a change of the shape or the layout.
    pub(super) change: Effect,
    /// All records with versions up to this one are known to fit.
    pub(super) checked: u64,
}

/// The checks that have a step in the background, or whose step has ended since their request came.
#[derive(Default)]
pub(super) struct OpenChecks {
    space: SortSpace,
    open: Vec<OpenCheck>,
}

struct OpenCheck {
    of: UncheckedChange,
    /// Each change of a table's definition replaces this allocation, also one that a later change undoes.
    table: Arc<Table>,
    step: Task<Stepped>,
    /// Invariant: the keys of all records of the table that were decided since the view of `step`.
    written: WrittenKeys,
    /// What the last step may cost. It doubles whenever more was written, so that steady writes cannot put that step off for ever.
    last_cost_max: u64,
    asked_at: Instant,
}

type Stepped = (Box<dyn RecordCheck>, Result<bool, Rejection>);

impl OpenChecks {
    pub(super) fn new(space: SortSpace) -> Self {
        Self { space, open: Vec::new() }
    }

    /// Succeeds if no record of the view is in the way, with the effects to log before the change. Nothing may be in flight.
    ///
    /// Rejects with [`Rejection::IndexBuilding`] as long as the check is under way.
    pub(super) fn require(&mut self, view: &View, wanted: UncheckedChange) -> Result<Vec<Effect>, Rejection> {
        let copy = view.table(wanted.table).ok_or(Rejection::NoSuchTable(wanted.table.0))?;
        let is_outdated = |open: &mut OpenCheck| {
            view.schema().table_by_id(open.of.table).is_none_or(|table| !Arc::ptr_eq(table, &open.table))
        };
        self.open.extract_if(.., is_outdated).for_each(discard);

        let is_it = |open: &mut OpenCheck| open.of.table == wanted.table && open.of.change == wanted.change;
        let Some(open) = self.open.extract_if(.., is_it).next() else {
            return self.begin(view, copy, wanted);
        };
        if open.of.checked > wanted.checked {
            discard(open);
            return self.begin(view, copy, wanted);
        }

        // After a later trial, the record that this check has rejected may be gone.
        let is_later = open.of.checked < wanted.checked;
        match self.proceed(copy, open) {
            Ok(Some(findings)) => Ok(findings),
            Ok(None) => Err(under_way(copy, &wanted)),
            Err(_) if is_later => self.begin(view, copy, wanted),
            Err(rejection) => Err(rejection),
        }
    }

    /// Called with the effects of each request that is accepted.
    #[inline]
    pub(super) fn note(&mut self, effects: &[Effect]) {
        for open in &mut self.open {
            // A deletion puts no record in the way.
            for effect in effects {
                if let Effect::Put { table, key, value, .. } = effect
                    && *table == open.of.table
                {
                    open.written.push(key, value.len());
                }
            }
        }
    }

    pub(super) fn next_expiry(&self) -> Option<Instant> {
        self.open.iter().map(|open| open.asked_at + ABANDONED_AFTER).min()
    }

    /// Ends the checks that nobody asks for, each of which holds a view.
    pub(super) fn expire(&mut self) {
        let now = runtime::now();
        self.open.extract_if(.., |open| open.asked_at + ABANDONED_AFTER <= now).for_each(discard);
    }

    /// The first step runs at once. It is the only one for a small table.
    fn begin(
        &mut self,
        view: &View,
        copy: &Arc<TableView>,
        wanted: UncheckedChange,
    ) -> Result<Vec<Effect>, Rejection> {
        let table = view.schema().table_by_id(wanted.table).ok_or(Rejection::NoSuchTable(wanted.table.0))?;
        let Some(mut check) = self.check_for(view, copy, &wanted)? else { return Ok(Vec::new()) };
        if check.step(copy, &WrittenKeys::default(), cost_at_once())? {
            return Ok(check.findings());
        }

        let rejection = under_way(copy, &wanted);
        if self.open.len() < CHECKS_MAX {
            simulation::mark!("records checked beside the writes");
            logging::info!(table = %table.def.name, records = copy.len(), "the records are checked for a change of their table");
            self.open.push(OpenCheck {
                of: wanted,
                table: Arc::clone(table),
                step: in_background(check, copy, WrittenKeys::default()),
                written: WrittenKeys::default(),
                last_cost_max: cost_at_once(),
                asked_at: runtime::now(),
            });
        }
        Err(rejection)
    }

    /// `None` if no record can be in the way.
    fn check_for(
        &self,
        view: &View,
        copy: &Arc<TableView>,
        wanted: &UncheckedChange,
    ) -> Result<Option<Box<dyn RecordCheck>>, Rejection> {
        if let Effect::Schema(SchemaChange::ActivateIndex { index, .. }) = &wanted.change {
            return Ok(Some(Box::new(ActivationCheck::new(copy, index))));
        }

        let next = Reshaping::of(view.schema(), &copy.def().name, &wanted.change);
        let Some((_, next)) = next.map_err(|error| Rejection::Schema(error.to_string()))? else {
            return Ok(None);
        };
        let Some(mut check) = ReshapingCheck::new(next, copy, wanted.checked, &self.space)? else {
            return Ok(None);
        };

        let is_needed = check.look_for_kept_indexes(copy) || wanted.checked < view.last_version();
        Ok(is_needed.then(|| Box::new(check) as _))
    }

    /// Takes the next step if the last one has ended, and returns the findings if all records fit. Keeps the check only if that is open.
    fn proceed(
        &mut self,
        copy: &Arc<TableView>,
        mut open: OpenCheck,
    ) -> Result<Option<Vec<Effect>>, Rejection> {
        if open.written.is_incomplete() {
            discard(open);
            return Err(not_applicable(copy.def(), WRITTEN_TOO_FAST));
        }
        open.asked_at = runtime::now();
        let Some(stepped) = (&mut open.step).now_or_never() else {
            self.open.push(open);
            return Ok(None);
        };

        let (mut check, mut outcome) = stepped.map_err(|error| not_applicable(copy.def(), error))?;
        let mut written = std::mem::take(&mut open.written);
        if outcome == Ok(true) && written.cost() <= open.last_cost_max {
            outcome = check.step(copy, &std::mem::take(&mut written), cost_at_once());
        } else if outcome == Ok(true) {
            open.last_cost_max = open.last_cost_max.saturating_mul(2);
            outcome = Ok(false);
        }

        if outcome == Ok(false) {
            open.step = in_background(check, copy, written);
            self.open.push(open);
            return Ok(None);
        }

        let findings = outcome.map(|_| Some(check.findings()));
        discard(check);
        findings
    }
}

const WRITTEN_TOO_FAST: &str = "its records are written faster than the leader can check them for this change; slow its writers down, and try again";

fn in_background(
    mut check: Box<dyn RecordCheck>,
    copy: &Arc<TableView>,
    written: WrittenKeys,
) -> Task<Stepped> {
    // In a simulation, small tables take several steps too.
    let cost_max = if simulation::is_running() { copy.len().max(32) / 2 } else { COST_IN_BACKGROUND };
    let copy = Arc::clone(copy);
    runtime::blocking(move || {
        let outcome = check.step(&copy, &written, cost_max);
        (check, outcome)
    })
}

fn cost_at_once() -> u64 {
    if simulation::is_running() { 8 } else { COST_AT_ONCE }
}

/// Removing the files of a sort takes too long for the sequencer.
fn discard<T: Send + 'static>(ended: T) {
    runtime::blocking(move || drop(ended));
}

/// Wire format: no variant of its own, since the nodes of every release send a request again after this one.
fn under_way(copy: &TableView, wanted: &UncheckedChange) -> Rejection {
    let index = match &wanted.change {
        Effect::Schema(SchemaChange::ActivateIndex { index, .. }) => index,
        _ => "(for a check of all records)",
    };
    Rejection::IndexBuilding { table: name(copy), index: index.to_owned() }
}
