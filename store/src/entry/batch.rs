//! The payload of one Raft entry: a batch of decided requests and their effects, and its encoding.
//!
//! Persistent: add, never change or reuse.
//!
//! | bytes | hold |
//! |---|---|
//! | 0 | the format version: the lowest [feature level](feature_level) that has all its effects |
//! | 1 | flags; bit 0: the batch touches a disc copy, so the log must be synced before it is acknowledged |
//! | 2.. | postcard of the wire form below |

use std::borrow::Cow;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{IndexDef, IndexOn, SchemaChange, TableOption};

use crate::entry::effect::Effect;
use crate::entry::request::{Decided, OpResult};
use crate::replicated::feature_level;
use crate::replicated::member_change::MemberChange;

const FLAG_NEEDS_SYNC: u8 = 1;
const HEADER_BYTES: usize = 2;

/// What one Raft entry carries.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Batch {
    /// The term in which the batch was decided. Apply drops the whole batch if the log gave it another term: it was
    /// decided by a leader that had lost its leadership.
    pub term: u64,
    /// The requests whose outcome this batch is.
    pub decided: Vec<Decided>,
    /// Their effects, in order.
    pub effects: Vec<Effect>,
    /// The batch that was proposed before it in this term. Apply drops the whole batch if that one was not the last
    /// to be applied. `None`: it does not depend on another one.
    pub based_on: Option<Link>,
}

/// The place of a batch among those of its term.
///
/// Persistent: the order of the fields is the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// No other batch of the term has this number, not even a rejected one. Greater than `after`.
    pub number: u64,
    /// The number of the batch whose effects this one was decided on; 0 for the first of the term.
    pub after: u64,
}

/// Why bytes are not a batch that this build reads.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[non_exhaustive]
pub enum BatchError {
    /// A newer build wrote it.
    #[error(
        "the batch has format version {found}, this build reads up to {}: upgrade this node",
        feature_level::NEWEST
    )]
    NewerFormat {
        /// The version found.
        found: u8,
    },
    /// The bytes end early, are too long, or contain an invalid value.
    #[error("the batch of {bytes} bytes is damaged: {why}")]
    Damaged {
        /// How long it is.
        bytes: usize,
        /// What was found.
        why: String,
    },
}

impl Batch {
    /// The bytes of the batch. `needs_sync` says that some effect touches a table with a disc copy anywhere in the
    /// cluster, so that a commit must survive the loss of power on all nodes.
    pub fn encode(&self, needs_sync: bool) -> Bytes {
        let flags = if needs_sync { FLAG_NEEDS_SYNC } else { 0 };
        let wire = WireBatch {
            term: self.term,
            based_on: self.based_on,
            decided: Cow::Borrowed(&self.decided),
            effects: Cow::Borrowed(&self.effects),
        };
        let mut bytes = Vec::with_capacity(self.bytes_max());
        let encodes = "the wire form has only types that postcard encodes";
        let level = self.effects.iter().map(Effect::feature_level).max().unwrap_or(feature_level::FIRST);
        bytes.extend_from_slice(&[level, flags]);
        postcard::to_io(&wire, bytes).expect(encodes).into()
    }

    /// Reads a batch. Keys and values are slices of `payload`, which stays alive as long as any of them.
    pub fn decode(payload: &Bytes) -> Result<Batch, BatchError> {
        let damaged = |why: &str| BatchError::Damaged { bytes: payload.len(), why: why.to_owned() };
        match payload.first() {
            Some(&level) if feature_level::is_known(level) => {}
            Some(0) => return Err(damaged("its format version is 0")),
            Some(&found) => return Err(BatchError::NewerFormat { found }),
            None => return Err(damaged("it is empty")),
        }
        let body = payload.get(HEADER_BYTES..).ok_or_else(|| damaged("it ends in its header"))?;
        let (wire, rest) = postcard::take_from_bytes::<WireBatch<'_, &[u8]>>(body)
            .map_err(|error| damaged(&error.to_string()))?;
        if !rest.is_empty() {
            return Err(damaged("bytes follow its end"));
        }
        let effects = wire.effects.into_owned().into_iter().map(|effect| effect.sharing(payload)).collect();
        Ok(Batch { term: wire.term, decided: wire.decided.into_owned(), effects, based_on: wire.based_on })
    }

    /// The most bytes that a batch takes besides its effects and its decided requests.
    pub const OVERHEAD_BYTES_MAX: usize = HEADER_BYTES + 4 * INTEGER_BYTES_MAX + 2 * LENGTH_BYTES_MAX;

    fn bytes_max(&self) -> usize {
        let effects: usize = self.effects.iter().map(Effect::bytes_max).sum();
        let decided: usize = self.decided.iter().map(Decided::bytes_max).sum();
        Self::OVERHEAD_BYTES_MAX + effects + decided
    }
}

/// The most bytes of an integer, and of the length of something that fits into a batch.
const INTEGER_BYTES_MAX: usize = 10;
const LENGTH_BYTES_MAX: usize = 5;

impl Effect {
    /// The lowest feature level that has this effect.
    pub fn feature_level(&self) -> u8 {
        let is_over_paths = |index: &IndexDef| matches!(index.on, IndexOn::Fields(_));
        match self {
            _ if self.has_nulls_distinct() => feature_level::NULLS_DISTINCT,
            Effect::Layout(LayoutChange::Planned(..)) => feature_level::EPOCHS,
            Effect::Layout(change) if change.layout().stores_indexes() => feature_level::STORED_INDEXES,
            Effect::Schema(SchemaChange::SetOption { option: TableOption::StoredIndexes(_), .. }) => {
                feature_level::STORED_INDEXES
            }
            Effect::Layout(change) if change.layout().has_details() => feature_level::DECLARATIONS,
            Effect::Layout(_) => feature_level::LAYOUTS,
            Effect::Schema(SchemaChange::CreateTable(def)) if def.indexes.iter().any(is_over_paths) => {
                feature_level::LAYOUTS
            }
            Effect::Schema(SchemaChange::AddIndex { index, .. }) if is_over_paths(index) => {
                feature_level::LAYOUTS
            }
            Effect::Member(MemberChange::RaiseLevel { level, .. }) => *level,
            Effect::Member(MemberChange::RaiseEpoch { .. }) => feature_level::EPOCHS,
            Effect::Member(MemberChange::HoldOnly { .. }) => feature_level::HOLD_ONLY,
            Effect::Member(MemberChange::Disposable { .. }) => feature_level::DISPOSABLE_MEMBERS,
            _ => feature_level::FIRST,
        }
    }

    /// Whether it defines or declares an index with the option `nulls_distinct`.
    #[doc(hidden)]
    pub fn has_nulls_distinct(&self) -> bool {
        let any_of = |indexes: &[IndexDef]| indexes.iter().any(|index| index.nulls_distinct);
        match self {
            Effect::Schema(SchemaChange::CreateTable(def)) => any_of(&def.indexes),
            Effect::Schema(SchemaChange::AddIndex { index, .. }) => index.nulls_distinct,
            Effect::Layout(LayoutChange::Create(def, _) | LayoutChange::Planned(def, _))
                if any_of(&def.indexes) =>
            {
                true
            }
            Effect::Layout(change) => change.layout().declared_indexes().any(|index| index.nulls_distinct),
            _ => false,
        }
    }

    /// The most bytes that this effect adds to a batch.
    pub fn bytes_max(&self) -> usize {
        let of_place = 1 + 2 * INTEGER_BYTES_MAX;
        let encoded = |change: Result<Vec<u8>, postcard::Error>| 1 + change.map_or(0, |bytes| bytes.len());
        match self {
            Effect::Put { key, value, .. } => {
                let of_owner = 1 + 2 * INTEGER_BYTES_MAX;
                of_place + of_owner + 2 * LENGTH_BYTES_MAX + key.len() + value.len()
            }
            Effect::Delete { key, .. } | Effect::DeleteKey { key, .. } => {
                of_place + LENGTH_BYTES_MAX + key.len()
            }
            Effect::Clear { .. } | Effect::Barrier { .. } | Effect::Clock { .. } => of_place,
            Effect::Schema(change) => encoded(postcard::to_io(change, Vec::new())),
            Effect::Layout(change) => encoded(postcard::to_io(change, Vec::new())),
            Effect::Member(change) => encoded(postcard::to_io(change, Vec::new())),
        }
    }
}

impl Decided {
    /// The most bytes that this outcome adds to a batch.
    pub fn bytes_max(&self) -> usize {
        let result = |result: &OpResult| match result {
            OpResult::Value(value) => 1 + LENGTH_BYTES_MAX + value.len(),
            _ => 1 + INTEGER_BYTES_MAX,
        };
        4 * INTEGER_BYTES_MAX + LENGTH_BYTES_MAX + self.results.iter().map(result).sum::<usize>()
    }
}

/// Whether the log must sync an entry with this payload before it is acknowledged, read without decoding it. True
/// for bytes that are no batch of a known format, which is always safe.
pub fn batch_needs_sync(payload: &[u8]) -> bool {
    match payload {
        [level, flags, ..] if feature_level::is_known(*level) => flags & FLAG_NEEDS_SYNC != 0,
        _ => true,
    }
}

/// Persistent: the order of the fields is the format.
#[derive(Serialize, Deserialize)]
struct WireBatch<'a, B: Clone> {
    term: u64,
    based_on: Option<Link>,
    decided: Cow<'a, [Decided]>,
    effects: Cow<'a, [Effect<B>]>,
}

impl Effect<&[u8]> {
    /// `payload` is where the borrowed slices lie, so that taking them out of it copies nothing.
    fn sharing(self, payload: &Bytes) -> Effect {
        match self {
            Self::Put { table, key, value, version, owner } => Effect::Put {
                table,
                key: payload.slice_ref(key),
                value: payload.slice_ref(value),
                version,
                owner,
            },
            Self::Delete { table, key, version } => {
                Effect::Delete { table, key: payload.slice_ref(key), version }
            }
            Self::DeleteKey { table, key, version } => {
                Effect::DeleteKey { table, key: payload.slice_ref(key), version }
            }
            Self::Clear { table, version } => Effect::Clear { table, version },
            Self::Schema(change) => Effect::Schema(change),
            Self::Layout(change) => Effect::Layout(change),
            Self::Member(change) => Effect::Member(change),
            Self::Barrier { token } => Effect::Barrier { token },
            Self::Clock { at_ms, upto } => Effect::Clock { at_ms, upto },
        }
    }
}
