//! A record type as its program declares it, and how it reads and writes a table of another version.

use std::any::TypeId;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;

use crate::error::RecordError;
use crate::layout::table_layout::Layout;
use crate::logical::deserializer::read_record;
use crate::logical::logical_type::Named;
use crate::logical::merge::Merge;
use crate::logical::serializer::write_record;
use crate::record::migration::Migration;
use crate::record::typed::Record;
use crate::table::definition::TableDef;
use crate::table::difference::Difference;

/// The definition and the layout of a record type. Each type has one, for the life of the process.
#[derive(Debug)]
pub struct Declaration {
    /// The definition of its table.
    pub def: TableDef,
    /// The layout of its own encoding.
    pub layout: Arc<Layout>,
    /// Whether postcard writes and reads the records as they are stored.
    is_postcard: bool,
    /// The places of the fields whose `FieldShape` or `KeyField` is written by hand; `None` if `Record` is.
    by_hand: Option<Vec<usize>>,
    /// The stamp of the last layout to which it was found to be [`Fit::Converted`].
    converted: AtomicU64,
}

/// How the records of a program relate to those of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fit {
    /// They have the same bytes.
    Exact,
    /// The table has all that the program has, and records are converted between the two.
    Converted,
    /// The table has to be expanded before the program can write to it.
    Unexpanded,
}

impl Declaration {
    pub(crate) fn new(def: TableDef, fields: Vec<Named>, by_hand: Option<Vec<usize>>, skips: bool) -> Self {
        let is_postcard = !skips && fields.iter().all(|field| field.of.is_postcard());
        let version = def.shape.version;
        let layout = Layout::from_parts(version, version, Some(def.name.to_string()), fields, true);
        Self { def, layout: Arc::new(layout), is_postcard, by_hand, converted: AtomicU64::new(0) }
    }

    /// The declaration of a type that implements [`Record`] by hand.
    pub(crate) fn by_hand<R: Record>() -> &'static Self {
        static ALL: RwLock<BTreeMap<TypeId, &'static Declaration>> = RwLock::new(BTreeMap::new());
        if let Some(known) = ALL.read().get(&TypeId::of::<R>()) {
            return known;
        }
        let def = R::table_def();
        let fields = Layout::of_shape(&def.shape).fields().to_vec();
        let mut all = ALL.write();
        all.entry(TypeId::of::<R>())
            .or_insert_with(|| Box::leak(Box::new(Self::new(def, fields, None, false))))
    }

    /// Whether only the Rust type knows which values the field at this place can have.
    #[must_use]
    pub fn is_by_hand(&self, place: usize) -> bool {
        self.by_hand.as_ref().is_some_and(|places| places.contains(&place))
    }

    #[inline]
    pub(crate) fn encode<R: Record>(&self, record: &R) -> Result<Vec<u8>, RecordError> {
        let mut bytes = match self.is_postcard {
            true => postcard::to_stdvec(record)
                .map_err(|error| RecordError::Encode { table: R::TABLE, problem: error.to_string() })?,
            false => write_record(record, &self.layout.root).map_err(RecordError::at_top)?,
        };
        if !R::ORDERED {
            bytes = self.layout.convert(&bytes, &self.layout, None)?;
        }
        if !self.by_hand.as_ref().is_some_and(Vec::is_empty) {
            self.verify(record, &bytes)?;
        }
        Ok(bytes)
    }

    /// Checks what implementations by hand promise: the definition and the type can read the record, under its key.
    fn verify<R: Record>(&self, record: &R, bytes: &[u8]) -> Result<(), RecordError> {
        let refused = |problem: String| RecordError::Encode { table: R::TABLE, problem };
        let key = self.def.key_of_record(bytes).map_err(|error| match error {
            RecordError::NotFinite { .. } => error,
            _ => refused(format!(
                "{error}; serde must write the type that `FieldShape` states: use #[derive(FieldShape)]"
            )),
        })?;
        if key != record.key() {
            let key = self.def.key.join(", ");
            return Err(refused(format!(
                "`KeyField` gives another key for `{key}` than the value that serde writes: use #[derive(FieldShape)]"
            )));
        }
        R::decode(bytes).map(drop).map_err(|error| refused(format!("it could not be read back: {error}")))
    }

    #[inline]
    pub(crate) fn decode<R: Record>(&self, bytes: &[u8]) -> Result<R, RecordError> {
        if !self.is_postcard {
            return read_record(&self.layout.root, bytes).map_err(|error| self.unreadable::<R>(bytes, error));
        }
        match postcard::take_from_bytes(bytes) {
            Ok((record, [])) => Ok(record),
            Ok((_, rest)) => Err(RecordError::TrailingBytes { bytes: rest.len() }),
            Err(error) => Err(self.explain::<R>(bytes, &error)),
        }
    }

    /// Postcard does not say at which field it has failed.
    #[cold]
    fn explain<R: Record>(&self, bytes: &[u8], error: &postcard::Error) -> RecordError {
        let named =
            self.layout.check(bytes).and_then(|()| read_record::<R>(&self.layout.root, bytes).map(drop));
        let unnamed = || RecordError::Refused { field: "?".to_owned(), problem: error.to_string() };
        self.unreadable::<R>(bytes, named.err().unwrap_or_else(unnamed))
    }

    #[cold]
    fn unreadable<R: Record>(&self, bytes: &[u8], error: RecordError) -> RecordError {
        undecodable::<R>(&self.def, &self.layout, bytes, error)
    }

    /// How this type's records relate to those of a table.
    ///
    /// # Errors
    /// Why the table cannot hold them, even if it is expanded.
    #[inline]
    pub fn fit(&self, table: &Layout) -> Result<Fit, String> {
        if table.encodes_as(&self.layout) {
            return Ok(Fit::Exact);
        }
        if self.converted.load(Ordering::Relaxed) == table.stamp {
            return Ok(Fit::Converted);
        }
        let fit = table.fit(&self.layout)?;
        if fit == Fit::Converted {
            self.converted.store(table.stamp, Ordering::Relaxed);
        }
        Ok(fit)
    }

    /// Whether this type can read and write the table as it is.
    #[inline]
    #[must_use]
    pub fn can_use(&self, table: &Layout) -> bool {
        table.encodes_as(&self.layout) || self.converts(table)
    }

    #[cold]
    fn converts(&self, table: &Layout) -> bool {
        self.fit(table) == Ok(Fit::Converted)
    }

    /// A record of a table in the encoding of this type.
    ///
    /// # Errors
    /// [`RecordError::Decode`] if this type cannot use the table, or cannot hold a value of the record.
    #[inline]
    pub fn converted<'r, R: Record>(
        &self,
        def: &TableDef,
        layout: &Layout,
        record: &'r [u8],
    ) -> Result<Cow<'r, [u8]>, RecordError> {
        match self.fit(layout) {
            Ok(Fit::Exact) => Ok(Cow::Borrowed(record)),
            Ok(_) => match self.layout.convert(record, layout, None) {
                Ok(converted) => Ok(Cow::Owned(converted)),
                Err(error) => Err(undecodable::<R>(def, layout, record, error)),
            },
            Err(problem) => Err(RecordError::Decode { table: R::TABLE, problem }),
        }
    }
}

/// Names the table and the key beside the field.
fn undecodable<R: Record>(def: &TableDef, layout: &Layout, record: &[u8], error: RecordError) -> RecordError {
    let key = def.key_of_record(record).ok().and_then(|key| layout.key_to_json(def, &key).ok());
    let key =
        key.map_or_else(String::new, |key| format!("key {}, ", crate::error::shortened(&key.to_string())));
    let table =
        if def.name.as_str() == R::TABLE { String::new() } else { format!("in table `{}`, ", def.name) };
    RecordError::Decode { table: R::TABLE, problem: format!("{table}{key}{}", error.at_top()) }
}

impl Layout {
    /// The layout of a record type.
    #[must_use]
    pub fn of<R: Record>() -> &'static Self {
        &R::declaration().layout
    }

    /// A record of the table with this layout as a value of its type, which may be of another version.
    #[doc(hidden)]
    #[inline]
    pub fn decode<R: Record>(&self, def: &TableDef, record: &[u8]) -> Result<R, RecordError> {
        match self.encodes_as(&R::declaration().layout) {
            true => R::decode(record),
            false => self.decode_converted(def, record),
        }
    }

    #[cold]
    fn decode_converted<R: Record>(&self, def: &TableDef, record: &[u8]) -> Result<R, RecordError> {
        R::decode(&R::declaration().converted::<R>(def, self, record)?)
    }

    /// As [`Declaration::fit`], for the table with this layout.
    #[doc(hidden)]
    pub fn fit(&self, program: &Self) -> Result<Fit, String> {
        Ok(match self.encodes_as(program) {
            true => Fit::Exact,
            false if self.expanded(program)?.encodes_as(self) && self.is_declared => Fit::Converted,
            false => Fit::Unexpanded,
        })
    }

    /// Whether a table with this layout holds every record of the program as it is.
    #[doc(hidden)]
    #[must_use]
    pub fn serves(&self, program: &Self) -> bool {
        let types =
            |layout: &Self| layout.fields().iter().map(|field| field.of.to_string()).collect::<Vec<_>>();
        self.expanded(program).is_ok_and(|both| both.encodes_as(self) && types(&both) == types(self))
    }

    /// Whether a migration is registered between the two versions. The fields may have changed their meaning then.
    #[doc(hidden)]
    #[must_use]
    pub fn awaits_migration(&self, program: &Self) -> bool {
        let mut tables = self.record.iter().chain(&program.record);
        tables.any(|table| !Migration::from_version(table, self.version, program.version).is_empty())
    }

    /// Whether the program has one of these fields under another name.
    #[doc(hidden)]
    #[must_use]
    pub fn is_renamed_in(&self, program: &Self) -> bool {
        let is_renamed = |field: &Named| {
            field
                .counterpart(program.fields(), self.fields())
                .is_some_and(|(_, ours)| ours.name != field.name)
        };
        program.fields().iter().any(is_renamed)
    }

    /// The layout that holds all that this one holds, and the records of the program too.
    pub(crate) fn expanded(&self, program: &Self) -> Result<Self, String> {
        let (ours, theirs) = (self.version, program.version);
        if theirs < self.oldest {
            return Err(format!(
                "the table takes programs of record version {} and later, and this one has version {theirs}; run the \
                 newer program",
                self.oldest
            ));
        }
        if self.awaits_migration(program) {
            return Err(format!(
                "a migration from record version {ours} is registered, and `transform` has not run it yet; call \
                 `Node::transform`"
            ));
        }
        let merge = match self.is_declared {
            false => Merge::First,
            true if theirs > ours => Merge::Newer,
            true => Merge::Beside,
        };
        let fields =
            merge.fields(self.fields(), program.fields(), "").map_err(|why| format!("{why}; {MIGRATE}"))?;
        let record = program.record.clone().or_else(|| self.record.clone());
        let expanded = Self::from_parts(ours.max(theirs), self.oldest, record, fields, true);
        match theirs >= ours || expanded.encodes_as(self) {
            true => Ok(expanded),
            false => Err(format!(
                "the table has record version {ours}, which a program of version {theirs} cannot change"
            )),
        }
    }

    /// As [`fit`](Self::fit), for whole definitions: also the kind, the key and the owner of the records must agree.
    #[doc(hidden)]
    pub fn fit_table(&self, def: &TableDef, program: &Self, declared: &TableDef) -> Result<Fit, String> {
        let fixed = |def: &TableDef| (def.kind, def.options.owned, def.options.local_content, def.key.len());
        let is_same_key = |(ours, theirs): (&String, &String)| {
            let (Some((place, ours)), Some((_, theirs))) = (self.field(ours), program.field(theirs)) else {
                return false;
            };
            theirs.counterpart(program.fields(), self.fields()).is_some_and(|(at, _)| at == place)
                && (theirs.of.has_keys_of(&ours.of) || ours.of.has_keys_of(&theirs.of))
        };
        if fixed(def) != fixed(declared) || !def.key.iter().zip(&declared.key).all(is_same_key) {
            return Err(
                "the kind, the key, `owned` and `local_content` of a table never change; create a table of \
                        another name, and copy the records"
                    .to_owned(),
            );
        }
        self.fit(program)
    }

    /// In what a program's records differ from those of the table with this layout.
    #[doc(hidden)]
    #[must_use]
    pub fn differences(&self, def: &TableDef, program: &Self, declared: &TableDef) -> Vec<Difference> {
        let mut all =
            declared.record_differences(&TableDef { shape: self.shape(self.version), ..def.clone() });
        for ours in program.fields() {
            let field = format!("field {}", ours.name);
            let theirs = self.fields().iter().find(|theirs| theirs.name == ours.name);
            let theirs = theirs.filter(|theirs| theirs.of.widest() != ours.of.widest());
            if let Some(theirs) = theirs.filter(|_| all.iter().all(|known| known.field != field)) {
                all.push(Difference { field, ours: ours.of.to_string(), theirs: theirs.of.to_string() });
            }
        }
        all
    }
}

const MIGRATE: &str = "such a change needs a higher record version, a migration (`register_migration!`) and \
                       `Node::transform`";
