//! The plan and the result of `copy-table` and `move-copy`.

use serde::Serialize;
use tabularaft::internal::gateway::{CopyPlan, CopyResult};
use tabularaft::{CopyMode, NodeName, TableName};

use super::size::{bytes, records};

/// What `--json` prints after a copy.
#[derive(Serialize)]
pub(crate) struct CopyDocument<'a> {
    pub(crate) table: &'a TableName,
    pub(crate) to: &'a NodeName,
    pub(crate) mode: CopyMode,
    pub(crate) moved_from: Option<&'a NodeName>,
    #[serde(flatten)]
    pub(crate) result: CopyResult,
    pub(crate) warnings: Vec<String>,
}

impl CopyDocument<'_> {
    pub(crate) fn text(&self) -> String {
        let Self { table, to, mode, result, .. } = self;
        let held = match self.moved_from {
            Some(from) => format!("instead of {from}: {}", records(result.records)),
            None => format!("as {mode}: {}, {}", records(result.records), bytes(result.bytes)),
        };

        // The line of a move names the usual source already.
        let source = result.source.as_ref().filter(|source| self.moved_from != Some(source));
        let source = source.map(|source| format!(" from {source}")).unwrap_or_default();
        let skipped: Vec<_> = result.not_compared.iter().map(ToString::to_string).collect();
        let skipped = match skipped.is_empty() {
            true => String::new(),
            false => format!("; not compared with {}, which gave no digest", skipped.join(", ")),
        };
        format!("{to} holds {table} {held}{source}, digest {} verified{skipped}\n", result.digest)
    }
}

pub(crate) fn plan_text(plan: &CopyPlan, moved_from: Option<&NodeName>) -> String {
    let CopyPlan { table, to, mode, .. } = plan;
    let change = match plan.former_mode.filter(|_| !plan.is_new) {
        None if plan.former_mode == Some(*mode) => {
            format!("{to} is already getting a copy of {table} as {mode}")
        }
        None => format!("{to} would get a copy of {table} as {mode}"),
        Some(former) if former == *mode => format!("{to} would keep its copy of {table} as {mode}"),
        Some(former) => format!("{to} would change its copy of {table} from {former} to {mode}"),
    };
    let deletion = moved_from.map(|from| format!(", and {from} would give its copy up")).unwrap_or_default();

    let size =
        plan.records.zip(plan.bytes).map(|(count, size)| format!("{}, {}", records(count), bytes(size)));
    let mut lines = vec![
        format!("{change}{deletion}"),
        format!("size     {}", size.as_deref().unwrap_or("unknown")),
        format!(
            "memory   {}; in use {}, limit {}",
            need_text(plan.memory_needed_bytes),
            size_text(plan.memory_used_bytes),
            size_text(plan.memory_limit_bytes)
        ),
        format!("disk     {}; free {}", need_text(plan.disk_needed_bytes), size_text(plan.disk_free_bytes)),
    ];
    lines.extend(plan.warnings.iter().map(|warning| format!("warning  {warning}")));
    lines.join("\n") + "\n"
}

fn need_text(needed_bytes: Option<u64>) -> String {
    match needed_bytes {
        None => "need unknown".to_owned(),
        Some(0) => "needs no more".to_owned(),
        Some(needed) => format!("needs about {} more", bytes(needed)),
    }
}

fn size_text(size: Option<u64>) -> String {
    size.map_or_else(|| "unknown".to_owned(), bytes)
}
