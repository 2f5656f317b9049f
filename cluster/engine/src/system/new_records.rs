//! The constructors of the system records. The records are `#[non_exhaustive]`, so the upper layers cannot write them out.

use std::collections::BTreeMap;

use tabularaft_schema::NodeName;
use tabularaft_store::Incarnation;

use super::records::{
    ComponentRecord, JobRecord, Metadata, PinRecord, ServiceRecord, SessionRecord, SingletonRecord,
};

impl ServiceRecord {
    /// A shared name without a service and without a token.
    #[doc(hidden)]
    pub fn new(
        name: String,
        node: NodeName,
        registration: u64,
        since_unix_ms: u64,
        metadata: Metadata,
    ) -> Self {
        Self {
            name,
            node,
            registration,
            unique: false,
            callable: false,
            token: None,
            since_unix_ms,
            metadata,
        }
    }
}

impl ComponentRecord {
    #[doc(hidden)]
    pub fn new(
        name: String,
        node: NodeName,
        offers: Vec<String>,
        needs: BTreeMap<String, u32>,
        conditions: BTreeMap<String, Metadata>,
    ) -> Self {
        Self { name, node, offers, needs, conditions }
    }
}

impl SessionRecord {
    /// A session that is neither suspended nor expired.
    #[doc(hidden)]
    pub fn new(id: u64, node: NodeName, incarnation: Incarnation, grace_ms: u64) -> Self {
        let Incarnation { node: node_id, start } = incarnation;
        Self { id, node, node_id, start, grace_ms, suspended: false, expired: false }
    }
}

impl SingletonRecord {
    /// A candidacy that is not paused.
    #[doc(hidden)]
    pub fn new(name: String, node: NodeName, role: Option<String>, on_leader: bool) -> Self {
        Self { name, node, role, on_leader, paused: false }
    }

    #[doc(hidden)]
    pub fn with_paused(self, paused: bool) -> Self {
        Self { paused, ..self }
    }
}

impl PinRecord {
    #[doc(hidden)]
    pub fn new(name: String, node: NodeName) -> Self {
        Self { name, node }
    }
}

impl JobRecord {
    #[doc(hidden)]
    pub fn new(name: String, done_unix_ms: u64) -> Self {
        Self { name, done_unix_ms }
    }
}
