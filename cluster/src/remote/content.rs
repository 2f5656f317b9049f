//! What a shard has of some slots, in a form that the mover can compare with another shard's.

use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::{LogicalType, time_value};
use tabularaft_schema::{Condition, Filter, Subject};
use tabularaft_store::{ContentDigest, IndexBounds};

use super::failure::Failure;
use super::message::{Found, Tally, What};
use super::selection::{Path, Selection, Test};
use super::shape::Shape;
use super::slots::Slotted;
use super::source::Source;
use crate::data::events::ClusterPosition;

/// A summary of some records of one view.
#[derive(Debug, Clone)]
pub struct Content {
    /// How many records there are, and the sum of their hashes.
    pub digest: ContentDigest,
    /// The shape in which the records were hashed.
    pub shape: Shape,
    /// The position of the view.
    pub at: ClusterPosition,
}

impl Source {
    /// Counts page by page, so that no request takes longer as the table grows.
    pub(super) async fn tally(&self, selection: Selection) -> Result<Tally, ReadError> {
        let limit = selection.count_limit();
        let mut sum = Tally::default();
        let mut after = None;
        loop {
            let is_first = after.is_none();
            let found = match self
                .read(What::Tally(selection.clone(), after.take()))
                .await
                .map_err(ReadError::from)
            {
                // The table was replaced or altered between two pages.
                Err(ReadError::Cursor) if !is_first => {
                    sum = Tally::default();
                    continue;
                }
                fetched => fetched?.found,
            };
            let Found::Tally { tally, next } = found else { return Err(Failure::unexpected().into()) };

            sum.records = limit.min(sum.records + tally.records);
            sum.bytes += tally.bytes;
            if next.is_none() || sum.records == limit {
                return Ok(sum);
            }
            after = next;
        }
    }

    pub(super) async fn content(
        &self,
        keys: IndexBounds,
        slots: Slotted,
        ends_after_unix_ms: u64,
    ) -> Result<Content, ReadError> {
        let shape = self.opened().shape.clone();
        let lasting = shape.layout.expires().map(|field| lasting(field, ends_after_unix_ms)).transpose()?;
        let path = Path::Planned { filters: lasting.into_iter().map(Test::from).collect(), order: None };
        let selection =
            Selection { slots: Some(slots), as_stored: true, ..Selection::along(shape, &path, keys) };

        let fetched = self.read(What::Digest(selection)).await?;
        let Found::Digest(digest) = fetched.found else { return Err(Failure::unexpected().into()) };
        Ok(Content { digest, shape: fetched.table.shape.clone(), at: fetched.at.to_position() })
    }
}

/// The records that have no end in this field, or a later one.
fn lasting(field: &str, unix_ms: u64) -> Result<Filter, ReadError> {
    let time = LogicalType::Timestamp.readable(time_value(unix_ms));
    let time = time.map_err(|error| ReadError::Query(format!("this machine's clock is wrong: {error}")))?;
    let has_ended = Filter::Test(Subject::Field(field.to_owned()), Condition::Le(time));
    Ok(Filter::Not(Box::new(has_ended)))
}
