//! Sorts the records of `scan --order-by`.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft::schema::__private::FieldPath;
use tabularaft::schema::{Layout, RecordError, Value};

/// The first `limit` records in the order of some fields. It holds at most twice as many. Records with equal values stay
/// in the order in which they were pushed, which is that of their keys.
pub(super) struct SortedRecords {
    layout: Arc<Layout>,
    fields: Vec<FieldPath>,
    reverse: bool,
    limit: usize,
    found: Vec<(Vec<Value>, Bytes)>,
}

impl SortedRecords {
    /// Fails if a field does not exist, or has no order.
    pub(super) fn new(
        layout: Arc<Layout>,
        names: &[String],
        reverse: bool,
        limit: usize,
    ) -> Result<Self, String> {
        let fields: Vec<FieldPath> = names.iter().map(|name| layout.path(name)).collect::<Result<_, _>>()?;
        if let Some(field) = fields.iter().find(|field| !field.of().has_order()) {
            return Err(format!("the field {} is of type {} and has no order", field.name(), field.of()));
        }
        Ok(Self { layout, fields, reverse, limit, found: Vec::new() })
    }

    pub(super) fn push(&mut self, record: Bytes) -> Result<(), RecordError> {
        let all = self.layout.values(&record)?;
        let mut values = Vec::with_capacity(self.fields.len());
        for field in &self.fields {
            values.push(field.value(all.get(field.first_field()).unwrap_or(&Value::Null))?.into_owned());
        }

        self.found.push((values, record));
        if self.found.len() / 2 >= self.limit {
            self.keep_first();
        }
        Ok(())
    }

    pub(super) fn into_records(mut self) -> Vec<Bytes> {
        self.keep_first();
        self.found.into_iter().map(|(_, record)| record).collect()
    }

    fn keep_first(&mut self) {
        self.found
            .sort_by(|(left, _), (right, _)| if self.reverse { right.cmp(left) } else { left.cmp(right) });
        self.found.truncate(self.limit);
    }
}
