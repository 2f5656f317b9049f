//! The sequencer's pure core: requests go in, effects or a rejection come out.

use std::collections::BTreeMap;

use tabularaft_store::os::activity::note_step;
use tabularaft_store::{Decided, Effect, Incarnation, OpResult, View};

use super::bag_forms::BagForms;
use super::decided_state::DecidedState;
use super::disk_space::DiskSpace;
use super::guard_check::check;
use super::held_copies;
use super::hot::row_lock_table::RecordKey;
use super::index_changes::changed_entries;
use super::open_checks::OpenChecks;
use super::operations::operate;
use super::overlay::{Overlay, PendingRow};
use super::pending_effects::{PendingEffects, Rules};
use super::quota::Count;
use super::recent_changes::RecentChanges;
use super::rejection::Rejection;
use super::request::Request;
use super::unique_index::claimed_values;

/// The list of effects keeps room for this many from one request to the next.
const SPARE_EFFECTS_MAX: usize = 256;
/// This many lists of one result are kept for later requests.
const SPARE_RESULTS_MAX: usize = 4_096;

/// What decisions are based on, besides a view.
pub(crate) struct Decider {
    pub(super) overlay: Overlay,
    /// Ranges that a transaction has read are checked against these.
    recent: RecentChanges,
    /// Invariant: greater than every version in the view and the overlay.
    next_version: u64,
    rules: Rules,
    pub(super) space: DiskSpace,
    /// Set while a request that may delete copies is decided.
    pub(super) placement: held_copies::Placement,
    bags: BagForms,
    pub(super) checks: OpenChecks,
    /// A version of the schema, and whether it has a table whose records expire.
    pub(super) has_expiry: Option<(u64, bool)>,
    /// After a unique violation: the records that have values which the request wants.
    pub(super) holders: Vec<RecordKey>,
    /// These lists are empty between requests, and kept only for their memory.
    spare_effects: Vec<Effect>,
    spare_rows: BTreeMap<RecordKey, Option<PendingRow>>,
    spare_results: Vec<Vec<OpResult>>,
}

impl Decider {
    /// Begins with nothing in flight: the view shows all that has been decided.
    pub(crate) fn new(view: &View, next_version: u64, rules: Rules) -> Self {
        let recent = RecentChanges::since(view.last_version());
        Self {
            overlay: Overlay::default(),
            recent,
            next_version,
            rules,
            space: DiskSpace::UNLIMITED,
            placement: held_copies::Placement::default(),
            bags: BagForms::default(),
            checks: OpenChecks::default(),
            has_expiry: None,
            holders: Vec::new(),
            spare_effects: Vec::new(),
            spare_rows: BTreeMap::new(),
            spare_results: Vec::new(),
        }
    }

    pub(super) fn state<'a>(&'a self, view: &'a View) -> DecidedState<'a> {
        DecidedState { view, overlay: &self.overlay, next_version: self.next_version }
    }

    /// Takes back the lists of results of an entry that is encoded.
    pub(super) fn reuse_results(&mut self, decided: Vec<Decided>) {
        let lists = decided.into_iter().map(|decided| decided.results).filter(|list| list.capacity() == 1);
        for mut list in lists.take(SPARE_RESULTS_MAX - self.spare_results.len()) {
            list.clear();
            self.spare_results.push(list);
        }
    }

    /// Decides one request. Appends its effects to `effects`, and adds them to the overlay as pending in `entry`,
    /// the number of the entry that is being filled. A rejection leaves nothing behind.
    pub(crate) fn decide(
        &mut self,
        view: &View,
        entry: u64,
        owner: Incarnation,
        request: &Request,
        effects: &mut Vec<Effect>,
    ) -> Result<Vec<OpResult>, Rejection> {
        let state = DecidedState { view, overlay: &self.overlay, next_version: self.next_version };
        self.bags.follow(view.schema().version());
        let mut pending =
            PendingEffects::new(state, &mut self.bags, self.rules, owner, self.next_version, request);
        pending.effects = std::mem::take(&mut self.spare_effects);
        pending.rows = std::mem::take(&mut self.spare_rows);

        for guard in &request.guards {
            note_step();
            check(guard, &pending, &mut self.recent)?;
        }
        let ops = &request.ops;
        let mut results =
            if request.silent { Vec::new() } else { self.spare_results.pop().unwrap_or_default() };
        results.reserve_exact(if request.silent { 0 } else { ops.len() });
        for op in ops {
            note_step();
            let result = operate(&mut pending, op)?;
            if !request.silent {
                results.push(result);
            }
            pending.check_bytes()?;
        }
        pending.check_limits()?;
        if held_copies::concerns(view.system(), request) {
            held_copies::follow_lists(&mut pending, &self.placement)?;
        }
        let claims = claimed_values(&pending, &mut self.holders)?;
        let entries = changed_entries(&pending, &self.recent.followed)?;
        if let Some(change) = pending.unchecked.take() {
            pending.effects.splice(..0, self.checks.require(view, change)?);
        }
        // The last check, since it also takes the space.
        self.space.take(view, &pending.effects)?;
        let PendingEffects { growth, effects: mut decided, mut rows, wiped, next_version, .. } = pending;
        // A migrated record keeps its version, so it does not conflict with transactions that have read it.
        let first_version = std::mem::replace(&mut self.next_version, next_version);
        let is_change = |effect: &&Effect| effect.version().is_some_and(|version| version >= first_version);
        decided.iter().filter(is_change).for_each(|effect| self.recent.note(effect));
        self.recent.note_entries(entries, next_version.saturating_sub(1));
        for key in wiped {
            self.recent.note_whole(key.0, next_version.saturating_sub(1));
            self.overlay.wipe(entry, key);
        }
        self.checks.note(&decided);
        effects.append(&mut decided);
        for (table, growth) in growth {
            if let Some(copy) = view.table(table) {
                self.overlay.grow(table, Count::in_view(copy), growth);
            }
        }
        for (claimed, key) in claims {
            self.overlay.claims.add(entry, claimed, key);
        }
        while let Some(((table, key), row)) = rows.pop_first() {
            self.overlay.set(entry, table, key, row);
        }

        decided.shrink_to(SPARE_EFFECTS_MAX);
        self.spare_effects = decided;
        self.spare_rows = rows;
        Ok(results)
    }
}
