//! What holds in a recovered cluster, beside its records.

use std::fmt;

use serde::Serialize;
use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::system::read;
use tabularaft_engine::system::token_record::TokenRecord;
use tabularaft_engine::transfer::copies_on_disk;
use tabularaft_schema::TableName;
use tabularaft_store::{SystemState, View};

/// What holds in a recovered cluster, beside its records. An operator reads it, printed, after the
/// [`Plan`](crate::recover::Plan).
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Consequences {
    /// The [epoch](crate::Node::epoch) of the recovered cluster.
    pub epoch: u16,
    /// Its feature level.
    pub feature_level: u32,
    /// The names of its access tokens. They include those whose revocation the survivor has missed.
    pub tokens: Vec<String>,
    /// The term of the survivor's last log entry. A higher term outranks a higher index.
    pub last_term: u64,
    /// The tables that will be empty, because the survivor's disk lacks their records.
    pub empty_tables: Vec<TableName>,
}

impl Consequences {
    /// Those of continuing from this view, with this recovered state.
    pub(super) fn of(view: &View, recovered: &SystemState, last_term: u64) -> Result<Self, ReadError> {
        let tokens = match read::all::<TokenRecord>(view) {
            // The tokens that only the lost members had are lost too.
            Err(ReadError::NoCopy(_) | ReadError::Loading(_)) => Vec::new(),
            tokens => tokens?,
        };
        let on_disk = copies_on_disk(view);
        let empty = view.schema().tables().filter(|table| !on_disk.contains(&table.id));
        let names = empty.map(|table| table.def.name.clone());

        Ok(Self {
            last_term,
            empty_tables: names.filter(|name| name.check_not_reserved().is_ok()).collect(),
            epoch: recovered.epoch(),
            feature_level: recovered.feature_level().into(),
            tokens: tokens.into_iter().map(|row| row.record.name).collect(),
        })
    }
}

impl fmt::Display for Consequences {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "the last log entry of this node has term {}; prefer the survivor with the fewest empty tables, then the \
             highest term, then the highest log index",
            self.last_term
        )?;
        writeln!(f, "after the recovery:")?;
        if !self.empty_tables.is_empty() {
            writeln!(
                f,
                "  - these tables are empty: {}; if another survivor has such a table on disk, save the table there with \
                 `store-admin backup FILE --data-dir DIR`",
                joined(&self.empty_tables, ", ")
            )?;
        }
        writeln!(
            f,
            "  - the epoch is {}: versions and fencing numbers jump, and subscribers have to resync",
            self.epoch
        )?;

        if self.tokens.is_empty() {
            return writeln!(f, "  - there is no access token");
        }
        writeln!(
            f,
            "  - these access tokens are valid until they expire, even if lost writes have revoked them: {}; \
             `store-admin token revoke NAME` revokes a token again",
            joined(&self.tokens, ", ")
        )
    }
}
