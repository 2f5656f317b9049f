//! The condition that a table is still defined as it was when a request was made for it.

use tabularaft_schema::{Schema, TableId};

use super::guard::Guard;
use super::rejection::Rejection;
use super::request::Request;
use crate::error::WriteError;

impl Request {
    /// Makes the leader reject the request unless the table exists and has this [`Schema::digest`].
    #[must_use]
    pub fn if_defined_as(mut self, table: TableId, digest: u32) -> Self {
        // First, because the other guards may fail only for the changed definition.
        self.guards.insert(0, Guard::Defined { table, digest });
        self
    }
}

/// Changes of the schema are decided with nothing in flight, so the leader's view has every earlier one.
pub(super) fn check(schema: &Schema, table: TableId, digest: u32) -> Result<(), Rejection> {
    let holds = schema.table_by_id(table).is_some_and(|table| schema.digest(table) == digest);
    if holds { Ok(()) } else { Err(Rejection::Redefined) }
}

/// Whether a request was rejected for [`Request::if_defined_as`].
pub fn is_redefined(error: &WriteError) -> bool {
    matches!(error, WriteError::Rejected(Rejection::Redefined))
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::{FieldType, SchemaChange, TableDef, TableOption};

    use super::*;

    fn def(name: &str) -> TableDef {
        TableDef::builder(name).unwrap().field("id", FieldType::U64).key("id").build().unwrap()
    }

    #[test]
    fn only_a_change_of_its_own_table_rejects_a_request() {
        let schema = Schema::default().apply(&def("t").into()).unwrap().unwrap();
        let table = schema.table("t").unwrap();
        let digest = schema.digest(table);
        let after = |change: SchemaChange| check(&schema.apply(&change).unwrap().unwrap(), table.id, digest);
        assert!(after(def("other").into()).is_ok());

        let name = || table.def.name.clone();
        for change in [
            SchemaChange::SetOption { table: name(), option: TableOption::TtlMs(Some(5)) },
            SchemaChange::RenameTable { from: name(), to: "u".parse().unwrap() },
            SchemaChange::DropTable(name()),
        ] {
            assert!(is_redefined(&WriteError::Rejected(after(change).unwrap_err())));
        }
    }
}
