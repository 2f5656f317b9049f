//! Writes of one key.

use bytes::Bytes;
use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::{Guard, Op, Rejection, Request};
use tabularaft_schema::__private::checked_text;
use tabularaft_schema::TableName;
use tabularaft_store::OpResult;

use super::condition::{Condition, Versions};
use super::open_table::OpenTable;
use super::session::Session;
use crate::admin::handlers::response::replica;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::token_role::TokenRole;
use crate::node::handle::LAST_ATTEMPT;

/// What a client has sent.
#[derive(Debug)]
pub struct Body {
    /// Its bytes.
    pub bytes: Bytes,
    /// Its share of the budget.
    pub share: Share,
}

/// What an operation has done.
#[derive(Debug)]
pub enum Changed {
    /// The record was written with this version.
    Written(u64),
    /// This many records were deleted.
    Deleted(u64),
    /// It has only checked a condition.
    Nothing,
}

/// Why a write has failed.
#[derive(Debug)]
pub enum WriteFailure {
    /// Nothing was changed, because the record has this version; 0: there is none.
    VersionDiffers(u64),
    /// Nothing was changed, because the condition of the operation at this place does not hold.
    Condition(usize),
    /// Nothing was changed, because there is no record to patch. With the message.
    NoRecord(String),
    /// The batch is past a limit.
    TooLarge(String),
    /// With the place of the operation that has caused it, if that is known.
    Failed(AdminError, Option<usize>),
}

impl<E: Into<AdminError>> From<E> for WriteFailure {
    fn from(error: E) -> Self {
        Self::Failed(error.into(), None)
    }
}

impl Changed {
    pub(super) fn of(result: &OpResult) -> Self {
        match result {
            OpResult::Version(version) => Self::Written(*version),
            OpResult::Count(count) => Self::Deleted(*count),

            _ => Self::Nothing,
        }
    }
}

impl Session {
    /// Writes the record in the body. If it `deletes`, that is the records of the key, or of a bag only the one in the body.
    ///
    /// # Cancel safety
    /// If the future is dropped the write may happen all the same.
    pub async fn write(
        &self,
        name: &TableName,
        key: &str,
        deletes: bool,
        condition: &Condition,
        body: Body,
    ) -> Result<Changed, WriteFailure> {
        let _admitted = self.admit_write(Some(name)).await?;
        let table = OpenTable::of(self, &replica(&self.node)?.store.view(), name, TokenRole::Write)?;
        let id = table.reference.id;
        let key = table.key(key)?;
        let at_version = |version| Guard::Version { table: id, key: key.clone(), version };
        let guard = match (&condition.if_match, &condition.if_none_match) {
            (None, None) => None,
            (Some(Versions::Any), None) => Some(Guard::Present { table: id, key: key.clone() }),
            _ => Some(at_version(condition.guess())),
        };
        if guard.is_some() {
            table.check_has_versions()?;
        }
        let addressed = key.clone();
        let shape_version = table.def.shape.version;
        let (op, mut share) =
            self.parse(body, move |body| Ok(operation(&table, addressed, deletes, body)?)).await?;
        share.try_resize(op.bytes());
        let mut request = Request { guards: Vec::from_iter(guard), ..Request::one(op) }
            .with_record_version(id, shape_version);
        let deadline = runtime::after(self.node.config.write_timeout());
        loop {
            let found = match self.send(&request, deadline).await {
                Ok(committed) => return Ok(committed.results.first().map_or(Changed::Nothing, Changed::of)),
                Err(WriteError::Rejected(Rejection::VersionDiffers { found, .. })) => found,
                Err(WriteError::Rejected(Rejection::NoSuchRecord { .. })) => 0,
                Err(error) => return Err(error.into()),
            };
            if !condition.holds(found) {
                return Err(WriteFailure::VersionDiffers(found));
            }
            if runtime::after(LAST_ATTEMPT) > deadline {
                return Err(keeps_changing());
            }
            // A guard names one version, and the condition allows several.
            request.guards = vec![at_version(found)];
        }
    }

    /// Reads a body and drops it. The caller keeps its share for the result.
    pub(super) async fn parse<T: Send + 'static>(
        &self,
        Body { bytes, share }: Body,
        parse: impl FnOnce(&[u8]) -> Result<T, WriteFailure> + Send + 'static,
    ) -> Result<(T, Share), WriteFailure> {
        let is_small = share.is_small();
        let work = move || Ok((parse(&bytes)?, share));
        match is_small {
            true => work(),
            false => {
                self.node.transport.budget.work(Part::Bodies, work).await.map_err(AdminError::internal)?
            }
        }
    }
}

pub(super) fn keeps_changing() -> WriteFailure {
    AdminError::not_ready("the record keeps changing, so nothing was written; try again").into()
}

fn operation(open: &OpenTable, key: Bytes, deletes: bool, body: &[u8]) -> Result<Op, AdminError> {
    let table = open.reference.id;
    if deletes && (!open.is_bag() || body.is_empty()) {
        return Ok(Op::Delete { table, key });
    }
    let (own_key, value) = open.record(checked_text(body).map_err(AdminError::invalid)?)?;
    if own_key != key {
        return Err(AdminError::invalid("the key in the URL differs from the key fields of the record"));
    }
    Ok(if deletes { Op::DeleteObject { table, key, value } } else { Op::Put { table, key, value } })
}
