//! A table whose keys and records a client gives as text.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::__private::JsonFault;
use tabularaft_schema::{Layout, TableDef, TableKind, TableName};
use tabularaft_store::View;

use super::session::Session;
use crate::admin::handlers::response::no_table;
use crate::admin::protocol::TableRef;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::token_role::TokenRole;
use crate::data::ddl::sharded::{is_sharded, not_over_http};

pub(super) struct OpenTable {
    pub(super) def: Arc<TableDef>,
    pub(super) layout: Arc<Layout>,
    pub(super) reference: TableRef,
    record_bytes_max: u32,
}

impl OpenTable {
    /// The rights come first, so that a caller learns nothing about other tables.
    pub(super) fn of(
        session: &Session,
        view: &View,
        name: &TableName,
        needed: TokenRole,
    ) -> Result<Self, AdminError> {
        session.require(needed, Some(name))?;
        if is_sharded(view, name) {
            return Err(AdminError::not_found(not_over_http(name)));
        }

        let table = view.schema().table(name.as_str()).ok_or_else(|| no_table(name))?;
        let layout = view.schema().layout(table);
        Ok(Self {
            def: Arc::clone(&table.def),
            layout: if needed == TokenRole::Write { Arc::new(layout.for_json(&table.def)) } else { layout },
            reference: TableRef { name: name.clone(), id: table.id },
            // The leader checks the exact limit. A record that is deleted may be from before the table's was lowered.
            record_bytes_max: session
                .node
                .config
                .record_bytes_max
                .max(table.def.options.record_bytes_max.unwrap_or(0)),
        })
    }

    pub(super) fn key(&self, text: &str) -> Result<Bytes, AdminError> {
        Ok(self.layout.parse_key(&self.def, text).map_err(AdminError::invalid)?.into_bytes().into())
    }

    pub(super) fn prefix(&self, text: &str) -> Result<Bytes, AdminError> {
        Ok(self.layout.key_prefix_or_all(&self.def, text).map_err(AdminError::invalid)?.into_bytes().into())
    }

    /// The key and the bytes of a record in JSON.
    pub(super) fn record(&self, json: &str) -> Result<(Bytes, Bytes), AdminError> {
        self.with_key(self.layout.from_json_text(json, self.record_bytes_max as usize))
    }

    /// The key and the bytes of a stored record after a merge patch.
    pub(super) fn patched(&self, record: &[u8], patch: &str) -> Result<(Bytes, Bytes), AdminError> {
        self.with_key(self.layout.patched(record, patch, self.record_bytes_max as usize))
    }

    fn with_key(&self, encoded: Result<Vec<u8>, JsonFault>) -> Result<(Bytes, Bytes), AdminError> {
        let record = encoded.map_err(|fault| match fault {
            JsonFault::TooLarge => AdminError::refused(format!(
                "table {}: the record has more than the limit of {} bytes; raise record_bytes_max or split the record",
                self.def.name,
                self.def.options.record_bytes_max.unwrap_or(self.record_bytes_max)
            )),
            other => AdminError::invalid(other),
        })?;
        let key = self.def.key_of_record(&record).map_err(AdminError::invalid)?;
        Ok((key.into_bytes().into(), record.into_boxed_slice().into()))
    }

    pub(super) fn is_bag(&self) -> bool {
        self.def.kind == TableKind::Bag
    }

    pub(super) fn check_has_versions(&self) -> Result<(), AdminError> {
        if self.is_bag() {
            let name = &self.def.name;
            return Err(AdminError::invalid(format!(
                "table {name} is a bag, whose keys have no versions; leave the condition out"
            )));
        }
        Ok(())
    }
}
