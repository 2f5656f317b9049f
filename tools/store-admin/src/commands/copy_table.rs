//! `copy-table`, `move-copy`, `del-copy`

use tabularaft::admin::{AdminClient, AdminError, AdminErrorKind, TableInfo};
use tabularaft::internal::gateway::{CopyPlan, CopyResult, CopyReview};
use tabularaft::internal::wire::CopyOrder;
use tabularaft::{CopyMode, NodeName, TableName};

use super::named_table::NamedTable;
use super::{warn_at_interrupt, with_bar, with_progress};
use crate::args::{Consent, CopyFlags, CopyTableArgs, DelCopyArgs, GlobalArgs, MoveCopyArgs};
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::output::copies::{self, CopyDocument};
use crate::session::connect;

pub(super) async fn copy(global: &GlobalArgs, args: &CopyTableArgs, consent: Consent) -> Outcome {
    let client = connect(global).await?;
    let table = client.table(&args.table).await?;
    let review = CopyReview::new(client.status().await?);

    let mode = args.copy.unwrap_or(table.def.copy);
    let order =
        CopyOrder::Copy { table: args.table.clone(), to: args.to.clone(), from: args.from.clone(), mode };
    let consequences = review.copy(&table.def, &args.to, args.copy).map_err(Failure::new)?;
    if let Some(loss) = review.loss_by_mode(&table.def, &args.to, Some(mode)).filter(|_| !args.flags.dry_run)
    {
        output::confirm(consent, &loss)?;
    }
    CopyCommand { global, flags: &args.flags, client, table, review, order, mode, consequences }.run().await
}

pub(super) async fn move_copy(global: &GlobalArgs, args: &MoveCopyArgs) -> Outcome {
    let client = connect(global).await?;
    let table = client.table(&args.table).await?;
    let review = CopyReview::new(client.status().await?);

    // The node refuses to move a copy that is not there.
    let mode = mode_on(&table, &args.from).unwrap_or(table.def.copy);
    let order = CopyOrder::Move { table: args.table.clone(), from: args.from.clone(), to: args.to.clone() };
    let consequences = review.movement(&args.table, &args.from, &args.to);
    CopyCommand { global, flags: &args.flags, client, table, review, order, mode, consequences }.run().await
}

/// A `copy-table` or a `move-copy`, with the state of the cluster before it.
struct CopyCommand<'a> {
    global: &'a GlobalArgs,
    flags: &'a CopyFlags,
    client: AdminClient,
    table: TableInfo,
    review: CopyReview,
    order: CopyOrder,
    mode: CopyMode,
    /// The warnings that hold once the node has taken the order, however the command ends.
    consequences: Vec<String>,
}

impl CopyCommand<'_> {
    async fn run(self) -> Outcome {
        let planned = self.client.plan_copy(&self.order).await;
        if self.flags.dry_run {
            return self.show_plan(planned?);
        }

        // An order whose plan is refused is still sent, so that the node's audit log records the attempt.
        let is_refused = !planned.as_ref().is_ok_and(|plan| plan.refusal.is_none());
        let plan = match planned {
            Err(error) if error.kind == AdminErrorKind::Unreachable => return Err(error.into()),
            planned => planned.ok(),
        };

        let ordered_before =
            plan.as_ref().map_or(mode_on(&self.table, self.order.target()), |plan| plan.former_mode);
        let former_mode = ordered_before.filter(|_| plan.as_ref().is_none_or(|plan| !plan.is_new));
        let warnings = plan.map(|plan| plan.warnings).unwrap_or_default();
        warn_of(&warnings);

        self.named().check(&self.client).await?;
        let title = self.title();
        let way_back = self.way_back(former_mode);
        let interrupted = format!("interrupted; the node continues `{title}` if it has begun; {way_back}");
        warn_at_interrupt([&[interrupted][..], &self.consequences].concat().join("; "));

        let made = with_progress(&title, self.global, async |progress| {
            self.client.make_copy(&self.order, progress).await
        });
        match made.await {
            Ok(result) => self.show_result(result, former_mode, warnings).await,
            Err(error) if is_refused && self.has_changed_nothing(&error, ordered_before).await => {
                Err(error.into())
            }
            Err(error) => {
                let state = match self.named().current_name(&self.client).await {
                    Ok(None) => "the copy does not continue".to_owned(),
                    Ok(Some(name)) if name != *self.order.table() => format!(
                        "the table is called {name} by now; `store-admin table info {name}` shows its copies"
                    ),
                    _ => self.state_after(&error, &way_back).await,
                };
                Err(Failure::new(format_args!("{error}; {state}")))
            }
        }
    }

    fn named(&self) -> NamedTable {
        NamedTable::new(self.order.table(), self.table.id)
    }

    fn moved_from(&self) -> Option<&NodeName> {
        if let CopyOrder::Move { from, .. } = &self.order { Some(from) } else { None }
    }

    fn title(&self) -> String {
        match self.moved_from() {
            Some(from) => format!("move {} from {from} to {}", self.order.table(), self.order.target()),
            None => format!("copy {} to {}", self.order.table(), self.order.target()),
        }
    }

    /// It never advises `del-copy` for a node that has held the table before.
    fn way_back(&self, former_mode: Option<CopyMode>) -> String {
        let table = self.order.table();
        let to = self.order.target();
        let command = match former_mode {
            None => format!("store-admin del-copy {table} --on {to}"),
            Some(former) if former != self.mode => {
                format!("store-admin copy-table {table} --to {to} --copy {former}")
            }
            Some(_) => {
                return format!(
                    "{to} had that copy mode before this command; `store-admin copy-table --help` says how to cancel an earlier command"
                );
            }
        };

        match self.moved_from() {
            // After the end of the move, the command would delete the only copy of the two.
            Some(from) => format!(
                "to cancel the move, run `{command}`, but only while `store-admin table info {table}` lists {from}; after that, move the copy back"
            ),
            None => format!("to cancel the copy, run `{command}`"),
        }
    }

    /// The cause of a refused plan may be gone when the order arrives, and the order may then fail at a later step.
    async fn has_changed_nothing(&self, error: &AdminError, ordered_before: Option<CopyMode>) -> bool {
        error.kind != AdminErrorKind::Unknown && self.ordered_mode().await == Ok(ordered_before)
    }

    /// Asks the node whether the copy is ordered, since an error can come before or after that.
    async fn state_after(&self, error: &AdminError, way_back: &str) -> String {
        let to = self.order.target();
        let now = self.ordered_mode().await;
        let is_ordered = now == Ok(Some(self.mode));
        let is_unknown = error.kind == AdminErrorKind::Unknown;
        let has_answered = now.as_ref().err().is_none_or(|error| error.kind == AdminErrorKind::NotFound);
        if has_answered && !is_ordered && !is_unknown {
            return "the copy does not continue".to_owned();
        }

        warn_of(&self.consequences);
        if !is_ordered {
            return format!(
                "the copy may continue; to finish, repeat the command at a node that answers; {way_back}"
            );
        }

        let mode = self.mode;
        let old_copy = self
            .moved_from()
            .filter(|_| !is_unknown)
            .map(|from| format!(", and {from} keeps its copy"))
            .unwrap_or_default();
        format!(
            "the copy stays ordered as {mode}, and {to} continues what is left when it can{old_copy}; to follow that, repeat the command; {way_back}"
        )
    }

    /// A plan has the mode of the schema. The table's info has the target's own word, which may lag.
    async fn ordered_mode(&self) -> Result<Option<CopyMode>, AdminError> {
        let table = self.order.table();
        let to = self.order.target();
        let order = CopyOrder::Copy { table: table.clone(), to: to.clone(), from: None, mode: self.mode };
        match self.client.plan_copy(&order).await {
            Ok(plan) => Ok(plan.former_mode),
            Err(error) if error.kind == AdminErrorKind::Unreachable => Err(error),
            _ => Ok(mode_on(&self.client.table(table).await?, to)),
        }
    }

    fn show_plan(&self, mut plan: CopyPlan) -> Outcome {
        plan.warnings.extend(self.review.forecast(&self.order, &self.table.def));

        output::show(self.flags.output.json, &plan, |plan| copies::plan_text(plan, self.moved_from()))?;
        plan.refusal.map_or(Ok(()), |why| Err(Failure::new(why)))
    }

    /// `warnings` are printed already.
    async fn show_result(
        &self,
        result: CopyResult,
        former_mode: Option<CopyMode>,
        mut warnings: Vec<String>,
    ) -> Outcome {
        let table = &result.renamed_to.clone().unwrap_or_else(|| self.order.table().clone());
        let mut further = self.consequences.clone();
        further.extend(
            result
                .renamed_to
                .iter()
                .map(|name| format!("table {} was renamed to {name} during the copy", self.order.table())),
        );
        further.extend(few_disks(&self.client, Some(table)).await);
        warn_of(&further);
        warnings.extend(further);

        // A move still takes the source's copy away.
        if former_mode == Some(self.mode) && self.moved_from().is_none() {
            output::note(&format!(
                "nothing has changed: {} already held {table} as {}; --copy chooses another copy mode",
                self.order.target(),
                self.mode
            ));
        }

        let document = CopyDocument {
            table,
            to: self.order.target(),
            mode: self.mode,
            moved_from: self.moved_from(),
            result,
            warnings,
        };
        output::show(self.flags.output.json, &document, CopyDocument::text)
    }
}

fn mode_on(table: &TableInfo, node: &NodeName) -> Option<CopyMode> {
    table.copies.iter().find(|copy| copy.node == *node).map(|copy| copy.mode)
}

/// Before `table set --copy`: warns of the holders that come close to their memory limit. The node makes the refusals.
pub(super) async fn warn_of_memory(client: &AdminClient, table: &TableName, mode: CopyMode) {
    let Ok(info) = client.table(table).await else { return };
    let changing =
        info.copies.into_iter().filter(|copy| copy.mode == CopyMode::DiscOnly && copy.mode != mode);
    for copy in changing {
        let order = CopyOrder::Copy { table: table.clone(), to: copy.node, from: None, mode };
        if let Ok(plan) = client.plan_copy(&order).await {
            warn_of(&plan.warnings);
        }
    }
}

/// Deletes a node's copy.
pub(super) async fn delete(global: &GlobalArgs, args: &DelCopyArgs, consent: Consent) -> Outcome {
    let client = connect(global).await?;
    let named = NamedTable::resolve(&client, &args.table).await?;
    // For a table that is missing, the node's own refusal follows.
    let table = match client.table(&args.table).await {
        Err(error) if error.kind == AdminErrorKind::NotFound => None,
        table => Some(table?),
    };
    let review = CopyReview::new(client.status().await?);
    if let Some(loss) = table.as_ref().and_then(|table| review.loss_by_mode(&table.def, &args.on, None)) {
        output::confirm(consent, &loss)?;
    }
    let had_no_copy = table.is_some_and(|table| mode_on(&table, &args.on).is_none());
    named.check(&client).await?;
    let title = format!("delete the copy of {} on {}", args.table, args.on);
    with_bar(&title, global, async |progress| client.delete_copy(&args.table, &args.on, progress).await)
        .await?;
    if had_no_copy {
        output::note(&format!("nothing was deleted: {} had no copy of {}", args.on, args.table));
    }
    warn_of_few_disks(&client, Some(&args.table)).await;
    output::print(&format!("{} no longer holds {}\n", args.on, args.table))
}

/// After a change of copies or voters: says what this table, or any, no longer survives.
pub(super) async fn warn_of_few_disks(client: &AdminClient, table: Option<&TableName>) {
    warn_of(&few_disks(client, table).await);
}

async fn few_disks(client: &AdminClient, table: Option<&TableName>) -> Vec<String> {
    // The change has succeeded, so a status that cannot be had does not fail the command.
    let Ok(status) = client.status().await else { return Vec::new() };
    let concerned =
        status.on_few_disks.into_iter().filter(|(name, _)| table.is_none_or(|table| table == name));
    concerned.map(|(_, warning)| warning).collect()
}

/// Prints what a [`CopyReview`] has found.
pub(super) fn warn_of(warnings: &[String]) {
    warnings.iter().for_each(|warning| output::warn(warning));
}
