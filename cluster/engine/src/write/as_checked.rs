//! The condition that a table is still defined as it was when a request was made for it.
//!
//! It is no [`Guard`](super::guard::Guard), because a leader of release 0.1.2 could not read the batch with another one. The
//! condition travels among the request's record versions instead, under an id that no table has, and such a leader ignores it.

use tabularaft_schema::{Schema, TableId};

use super::rejection::Rejection;
use super::request::Request;
use crate::base::released_texts::{Cause, DIGEST_BIT};
use crate::error::WriteError;

impl Request {
    /// Makes the leader reject the request unless the table exists and has this [`Schema::digest`].
    #[must_use]
    pub fn if_defined_as(mut self, table: TableId, digest: u32) -> Self {
        self.record_versions.push((TableId(table.0 | DIGEST_BIT), digest));
        self
    }
}

/// Changes of the schema are decided with nothing in flight, so the leader's view has every earlier one.
pub(crate) fn check(schema: &Schema, request: &Request) -> Result<(), Rejection> {
    let mut conditions = request.record_versions.iter().filter(|(id, _)| id.0 & DIGEST_BIT != 0);
    let holds = conditions.all(|(id, digest)| {
        schema.table_by_id(TableId(id.0 & !DIGEST_BIT)).is_some_and(|table| schema.digest(table) == *digest)
    });
    if holds { Ok(()) } else { Err(redefined()) }
}

pub fn redefined() -> Rejection {
    Rejection::Schema(Cause::Redefined.to_string())
}

/// Whether a request was rejected for [`Request::if_defined_as`].
pub fn is_redefined(error: &WriteError) -> bool {
    matches!(error, WriteError::Rejected(why) if why.told_cause() == Some(Cause::Redefined))
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::{FieldType, SchemaChange, TableDef, TableOption};

    use super::*;
    use crate::write::request::Op;

    fn def(name: &str) -> TableDef {
        TableDef::builder(name).unwrap().field("id", FieldType::U64).key("id").build().unwrap()
    }

    #[test]
    fn only_a_change_of_its_own_table_rejects_a_request() {
        let schema = Schema::default().apply(&def("t").into()).unwrap().unwrap();
        let table = schema.table("t").unwrap();
        let request = Request::one(Op::Nothing).if_defined_as(table.id, schema.digest(table));
        let after = |change: SchemaChange| check(&schema.apply(&change).unwrap().unwrap(), &request);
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
