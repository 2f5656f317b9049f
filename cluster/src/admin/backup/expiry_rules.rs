//! The rules that delete records do not go back in time with the records.

use std::sync::Arc;

use tabularaft_schema::__private::Definition;
use tabularaft_schema::{Layout, TableDef};

use crate::admin::AdminError;
use crate::admin::protocol::restore_request::{ProgramType, TableFacts};

/// The definition of a table with its layout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FullDefinition {
    /// The definition.
    pub def: TableDef,
    /// The layout of the records.
    pub layout: Arc<Layout>,
}

impl FullDefinition {
    pub(super) fn borrowed(&self) -> Definition<'_> {
        Definition { def: &self.def, layout: &self.layout }
    }

    /// Relaxes the expiry rules as far as another table has relaxed its rules between `before` and `now`.
    pub(super) fn without_rules_lost(mut self, before: &Self, now: &Self) -> Self {
        if now.lifetime_ms() > before.lifetime_ms().max(self.lifetime_ms()) {
            self.def.options.ttl_ms = now.def.options.ttl_ms;
        }
        if self.layout.expires().is_some() && now.layout.new_expiry_in(&before.layout).is_some() {
            self.layout = Arc::new(self.layout.with_expiry(None));
        }
        self
    }

    /// A merge changes no definition, so `--no-expiry` cannot keep this table from deleting the merged records.
    pub(super) fn require_no_expiry(&self) -> Result<(), AdminError> {
        let table = &self.def.name;
        let way_out = match (self.layout.expires(), self.def.options.ttl_ms) {
            (None, None) => return Ok(()),
            (None, Some(_)) => format!("first run `store-admin table set {table} --ttl none`"),
            (Some(_), _) => "restore with --into, or into a scratch cluster".to_owned(),
        };
        Err(AdminError::refused(format!(
            "table {table} has an expiry rule, and --no-expiry does not change an existing table; {way_out}"
        )))
    }

    fn without_expiry(&self) -> Self {
        let mut def = self.def.clone();
        def.options.ttl_ms = None;
        Self { def, layout: Arc::new(self.layout.with_expiry(None)) }
    }

    /// The `ttl`, or `u64::MAX` for none.
    fn lifetime_ms(&self) -> u64 {
        self.def.options.ttl_ms.unwrap_or(u64::MAX)
    }
}

/// The expiry rules that a table is known to have had when it was dropped.
#[derive(Debug, Clone, Default)]
pub struct DroppedRules {
    /// The `ttl`.
    pub ttl_ms: Option<u64>,
    /// The `#[expires]` field.
    pub expires: Option<String>,
}

impl From<&TableFacts> for DroppedRules {
    fn from(facts: &TableFacts) -> Self {
        Self { ttl_ms: facts.dropped_ttl_ms, expires: facts.dropped_expires.clone() }
    }
}

/// What the cluster's table and the running programs say about the expiry of a restored table.
#[derive(Debug)]
pub(super) struct ExpiryRules {
    /// The restored table has no shorter `ttl`. `u64::MAX` stands for none, here and in the next field.
    shortest_ttl_ms: u64,
    /// The shortest `ttl` that a running program declares.
    declared_ttl_ms: u64,
    /// The layout of the cluster's table.
    live: Arc<Layout>,
    /// Whether a running program declares the `#[expires]` that the cluster's table has.
    is_field_declared: bool,
    pub(super) basis: RuleBasis,
}

/// What has decided the expiry of a restored table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RuleBasis {
    LiveTable,
    DroppedTable {
        keeps_ttl: bool,
    },
    NoExpiry,
    /// The table is a copy beside the saved table, to be looked at.
    Copy,
}

impl ExpiryRules {
    pub(super) fn new(live: &FullDefinition, programs: &[&ProgramType]) -> Self {
        let declares_field = |program: &&ProgramType| {
            let field = program.layout.field_for_expiry_of(&live.layout);
            field.is_some() && field == program.layout.expires()
        };
        Self {
            shortest_ttl_ms: live.lifetime_ms(),
            declared_ttl_ms: programs.iter().filter_map(|it| it.def.options.ttl_ms).min().unwrap_or(u64::MAX),
            live: Arc::clone(&live.layout),
            is_field_declared: programs.iter().any(declares_field),
            basis: RuleBasis::LiveTable,
        }
    }

    /// The rules for a table that its own cluster has dropped. The rules return that a running program declares, and each of the
    /// backup's rules that the table still had when it was dropped. `programs` has the newest record version last.
    pub(super) fn without_table(
        saved: &FullDefinition,
        programs: &[&ProgramType],
        dropped: &DroppedRules,
    ) -> Self {
        let mut declared = match programs.last() {
            Some(newest) => FullDefinition { def: newest.def.clone(), layout: Arc::clone(&newest.layout) },
            None => saved.without_expiry(),
        };

        let keeps_ttl = dropped.ttl_ms.is_some() && dropped.ttl_ms == saved.def.options.ttl_ms;
        if keeps_ttl {
            declared.def.options.ttl_ms = dropped.ttl_ms;
        }
        if dropped.expires.is_some()
            && dropped.expires.as_deref() == saved.layout.expires()
            && declared.layout.expires().is_none()
        {
            declared.layout = Arc::clone(&saved.layout);
        }
        Self { basis: RuleBasis::DroppedTable { keeps_ttl }, ..Self::new(&declared, programs) }
    }

    /// A copy has only the rules that a running program declares for its new name.
    pub(super) fn of_copy(saved: &FullDefinition, programs: &[&ProgramType]) -> Self {
        Self { basis: RuleBasis::Copy, ..Self::without_table(saved, programs, &DroppedRules::default()) }
    }

    /// The operator wants no expiry.
    pub(super) fn none(saved: &FullDefinition) -> Self {
        Self { basis: RuleBasis::NoExpiry, ..Self::new(&saved.without_expiry(), &[]) }
    }

    /// The definition without the rules that the cluster's table has lost, and with those that a running program relies on.
    pub(super) fn apply(&self, table: &FullDefinition) -> FullDefinition {
        let mut def = table.def.clone();
        let ttl_ms =
            def.options.ttl_ms.unwrap_or(u64::MAX).min(self.declared_ttl_ms).max(self.shortest_ttl_ms);
        def.options.ttl_ms = Some(ttl_ms).filter(|ttl_ms| *ttl_ms < u64::MAX);

        let field =
            table.layout.field_for_expiry_of(&self.live).filter(|field| self.may_expire_by(table, field));
        if field == table.layout.expires() {
            return FullDefinition { def, layout: Arc::clone(&table.layout) };
        }
        let layout = Arc::new(table.layout.expiring_by(field, &mut def));
        FullDefinition { def, layout }
    }

    fn may_expire_by(&self, table: &FullDefinition, field: &str) -> bool {
        if table.layout.expires() == Some(field) {
            return true;
        }
        // Records from before the field have its default, which may lie in the past.
        let default = table.layout.field(field).and_then(|(_, field)| field.default.as_ref());
        let mut def = table.def.clone();
        let marked = table.layout.expiring_by(Some(field), &mut def);
        self.is_field_declared
            && default.is_none_or(serde_json::Value::is_null)
            && marked.check_table(&def).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::FieldType;

    use super::*;

    fn table(ttl_ms: Option<u64>) -> FullDefinition {
        let mut def = TableDef::builder("t").unwrap().field("id", FieldType::U64).key("id").build().unwrap();
        def.options.ttl_ms = ttl_ms;
        FullDefinition { layout: Layout::of_shape(&def.shape).into(), def }
    }

    #[test]
    fn a_restored_ttl_is_never_shorter_than_the_live_one_and_a_declared_one_stays() {
        for (live, saved, declared, wanted) in [
            (None, Some(3), None, None),
            (None, Some(3), Some(3), None),
            (Some(9), Some(3), Some(3), Some(9)),
            (Some(3), Some(9), None, Some(9)),
            (Some(3), None, None, None),
            (Some(3), None, Some(3), Some(3)),
            (Some(9), None, Some(3), Some(9)),
            (Some(3), None, Some(5), Some(5)),
        ] {
            let FullDefinition { def, layout } = table(declared);
            let program = ProgramType { def, layout, last_migration: 0, is_deployed: true };
            let restored = ExpiryRules::new(&table(live), &[&program]).apply(&table(saved));
            assert_eq!(restored.def.options.ttl_ms, wanted, "{live:?}, {saved:?}, {declared:?}");
        }
    }
}
