//! A record type as its program declares it, and how it reads and writes a table of another version.

use std::any::TypeId;
use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use litemap::LiteMap;
use parking_lot::RwLock;

use crate::error::RecordError;
use crate::key::encoded::Key;

use crate::layout::table_layout::Layout;
use crate::logical::deserializer::read_record;
use crate::logical::logical_type::{LogicalType, Named};
use crate::logical::serializer::write_record;
use crate::record::typed::Record;
use crate::table::definition::TableDef;

/// The first size of the buffer of a record. An empty one would grow several times for each write.
const USUAL_RECORD_BYTES: usize = 128;

/// The definition and the layout of a record type. Each type has one, for the life of the process.
#[derive(Debug)]
pub struct Declaration {
    /// The definition of its table.
    pub def: TableDef,
    /// The layout of its own encoding.
    pub layout: Arc<Layout>,
    /// The same with what the table is to remember of the definition.
    pub declared: Arc<Layout>,
    /// Decodes a record of its own encoding; `None` if the layout says which ones the type can read.
    pub reader: Option<Reader>,
    /// Whether a field has a type whose `Serialize` may not write what the derive has seen.
    has_derived: bool,
    /// Whether postcard writes and reads the records as they are stored.
    is_postcard: bool,
    /// The places of the fields whose `FieldShape` or `KeyField` is written by hand; `None` if `Record` is.
    by_hand: Option<Vec<usize>>,
    /// The stamp of the last layout to which it was found to be [`Fit::Converted`].
    converted: AtomicU64,
}

/// Checks that a Rust type can read an encoded record.
pub type Reader = fn(&[u8]) -> Result<(), RecordError>;

/// The items of a [`Record`] as values. A function that takes these is compiled once, and not for each record type.
#[derive(Clone, Copy)]
pub(crate) struct RecordType {
    table: &'static str,
    stored_indexes: bool,
    drops: &'static [&'static str],
    table_def: fn() -> TableDef,
    reader: Reader,
}

impl RecordType {
    pub(crate) fn of<R: Record>() -> Self {
        Self {
            table: R::TABLE,
            stored_indexes: R::STORED_INDEXES,
            drops: R::DROPS,
            table_def: R::table_def,
            reader: |record| R::decode(record).map(drop),
        }
    }
}

/// What the derive knows about the serde code of a record.
#[derive(Clone, Copy, Debug, Default)]
pub struct SerdeCode {
    /// Serde may leave a field out.
    pub skips: bool,
    /// A field has a type with `#[derive(FieldShape)]`.
    pub has_derived: bool,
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
    /// `by_hand` has an item for each field, unless `Record` itself is written by hand.
    pub(crate) fn new(
        of: RecordType,
        fields: Vec<Named>,
        by_hand: Option<&[bool]>,
        serde: SerdeCode,
    ) -> Self {
        let by_hand = by_hand.map(places_of_true);
        let def = (of.table_def)();
        let is_postcard = !serde.skips && fields.iter().all(|field| field.of.is_postcard());
        let version = def.shape.version;
        let layout = Layout::from_parts(version, version, Some(def.name.to_string()), fields, true);
        // A client sends this layout as its declaration.
        let layout = layout.with_drops(of.drops).with_stored_indexes(of.stored_indexes);
        let is_opaque = layout.root.has(LogicalType::is_json) || !by_hand.as_ref().is_some_and(Vec::is_empty);
        Self {
            declared: Arc::new(layout.declaring(&def)),
            reader: is_opaque.then_some(of.reader),
            has_derived: serde.has_derived,
            def,
            layout: Arc::new(layout),
            is_postcard,
            by_hand,
            converted: AtomicU64::new(0),
        }
    }

    /// The declaration of another program's type. It encodes and decodes nothing.
    #[must_use]
    pub fn foreign(def: TableDef, layout: Arc<Layout>) -> Self {
        Self {
            declared: Arc::new(layout.declaring(&def).with_declared(true)),
            reader: None,
            has_derived: false,
            def,
            layout,
            is_postcard: false,
            by_hand: None,
            converted: AtomicU64::new(0),
        }
    }

    /// The declaration of a type that implements [`Record`] by hand.
    pub(crate) fn by_hand<R: Record>() -> &'static Self {
        static ALL: RwLock<LiteMap<TypeId, &'static Declaration>> = RwLock::new(LiteMap::new());
        if let Some(known) = ALL.read().get(&TypeId::of::<R>()) {
            return known;
        }
        let fields = Layout::of_shape(&R::table_def().shape).fields().to_vec();
        let new = Self::new(RecordType::of::<R>(), fields, None, SerdeCode::default());
        let mut all = ALL.write();
        all.entry(TypeId::of::<R>()).or_insert_with(|| Box::leak(Box::new(new)))
    }

    /// Whether only the Rust type knows which values the field at this place can have.
    #[must_use]
    pub fn is_by_hand(&self, place: usize) -> bool {
        self.by_hand.as_ref().is_some_and(|places| places.contains(&place))
    }

    #[inline]
    pub(crate) fn encode<R: Record>(&self, record: &R) -> Result<Vec<u8>, RecordError> {
        let mut bytes = match self.is_postcard {
            true => postcard::to_io(record, Vec::with_capacity(USUAL_RECORD_BYTES))
                .map_err(|error| unencodable(R::TABLE, &error))?,
            false => write_record(record, &self.layout.root).map_err(RecordError::at_top)?,
        };
        if self.has_derived && self.is_postcard {
            Self::check_postcard(R::TABLE, &bytes, write_record(record, &self.layout.root))?;
        }
        if !R::ORDERED {
            bytes = self.layout.convert(&bytes, &self.layout)?;
        }
        if self.has_derived || !self.by_hand.as_ref().is_some_and(Vec::is_empty) {
            self.verify(RecordType::of::<R>(), &|| record.key(), &bytes)?;
        }
        Ok(bytes)
    }

    /// Postcard writes whatever a `Serialize` gives it, which may not be the type that `FieldShape` has derived.
    fn check_postcard(
        table: &'static str,
        bytes: &[u8],
        checked: Result<Vec<u8>, RecordError>,
    ) -> Result<(), RecordError> {
        let why = match checked {
            Ok(checked) if checked == bytes => return Ok(()),
            Err(error @ RecordError::NotFinite { .. }) => return Err(error.at_top()),
            Err(error) => error.at_top().to_string(),
            Ok(_) => "serde writes another type than a field has".to_owned(),
        };
        let problem =
            format!("{why}; derive `Serialize` beside `FieldShape`, or give the field #[record(serde)]");
        Err(RecordError::Encode { table, problem })
    }

    /// Checks what implementations by hand promise: the definition and the type can read the record, under its key.
    fn verify(&self, of: RecordType, own_key: &dyn Fn() -> Key, bytes: &[u8]) -> Result<(), RecordError> {
        let refused = |problem: String| RecordError::Encode { table: of.table, problem };
        let key = self.def.key_of_record(bytes).map_err(|error| match error {
            RecordError::NotFinite { .. } => error,
            _ => refused(format!(
                "{error}; serde must write the type that `FieldShape` states: use #[derive(FieldShape)]"
            )),
        })?;
        if key != own_key() {
            let key = self.def.key.join(", ");
            return Err(refused(format!(
                "`KeyField` gives another key for `{key}` than the value that serde writes: use #[derive(FieldShape)]"
            )));
        }
        (of.reader)(bytes).map_err(|error| refused(format!("it could not be read back: {error}")))
    }

    #[inline]
    pub(crate) fn decode<R: Record>(&self, bytes: &[u8]) -> Result<R, RecordError> {
        if !self.is_postcard {
            return read_record(&self.layout.root, bytes)
                .map_err(|error| self.unreadable(R::TABLE, bytes, error));
        }
        match postcard::take_from_bytes(bytes) {
            Ok((record, [])) => Ok(record),
            Ok((_, rest)) => Err(RecordError::TrailingBytes { bytes: rest.len() }),
            Err(error) => {
                Err(self.explain(R::TABLE, bytes, &error, |of, bytes| read_record::<R>(of, bytes).map(drop)))
            }
        }
    }

    /// Postcard does not say at which field it has failed.
    #[cold]
    fn explain(
        &self,
        table: &'static str,
        bytes: &[u8],
        error: &postcard::Error,
        read_fields: fn(&LogicalType, &[u8]) -> Result<(), RecordError>,
    ) -> RecordError {
        let named = self.layout.check(bytes).and_then(|()| read_fields(&self.layout.root, bytes));
        let unnamed = || RecordError::Refused { field: "?".to_owned(), problem: error.to_string() };
        self.unreadable(table, bytes, named.err().unwrap_or_else(unnamed))
    }

    #[cold]
    fn unreadable(&self, table: &'static str, bytes: &[u8], error: RecordError) -> RecordError {
        undecodable(table, &self.def, &self.layout, bytes, error)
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
        match layout.encodes_as(&self.layout) {
            true => Ok(Cow::Borrowed(record)),
            false => self.convert(R::TABLE, def, layout, record),
        }
    }

    fn convert<'r>(
        &self,
        table: &'static str,
        def: &TableDef,
        layout: &Layout,
        record: &'r [u8],
    ) -> Result<Cow<'r, [u8]>, RecordError> {
        match self.fit(layout) {
            Ok(Fit::Exact) => Ok(Cow::Borrowed(record)),
            Ok(_) => match self.layout.convert(record, layout) {
                Ok(converted) => Ok(Cow::Owned(converted)),
                Err(error) => Err(undecodable(table, def, layout, record, error)),
            },
            Err(problem) => Err(RecordError::Decode { table, problem }),
        }
    }
}

fn places_of_true(flags: &[bool]) -> Vec<usize> {
    flags.iter().enumerate().filter(|(_, flag)| **flag).map(|(place, _)| place).collect()
}

#[cold]
fn unencodable(table: &'static str, error: &postcard::Error) -> RecordError {
    RecordError::Encode { table, problem: error.to_string() }
}

/// Names the table and the key beside the field.
fn undecodable(
    declared: &'static str,
    def: &TableDef,
    layout: &Layout,
    record: &[u8],
    error: RecordError,
) -> RecordError {
    let key = def.key_of_record(record).ok().and_then(|key| layout.key_to_json(def, &key).ok());
    let key =
        key.map_or_else(String::new, |key| format!("key {}, ", crate::error::shortened(&key.to_string())));
    let table =
        if def.name.as_str() == declared { String::new() } else { format!("in table `{}`, ", def.name) };
    RecordError::Decode { table: declared, problem: format!("{table}{key}{}", error.at_top()) }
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
}
