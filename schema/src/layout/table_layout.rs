//! The layout of a table's records.

use std::hash::{DefaultHasher, Hash, Hasher as _};

use serde_json::Value as Json;

use super::history::History;
use super::notes::NarrowReaders;
use crate::index::definition::IndexDef;
use crate::logical::logical_type::{LogicalType, Named, validate_names};
use crate::logical::marks::Mark;
use crate::record::field_type::FieldDef;
use crate::record::shape::RecordShape;
use crate::table::definition::TableDef;

/// What the fields of a table mean: ranges, UUIDs, times, enums, nested structs, former names and defaults.
///
/// A [`RecordShape`] says how the fields are stored. The layout stands beside it in the schema, and gives each field
/// its readable JSON form. A table that no program has declared has the [plain](Layout::of_shape) layout of its shape.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use tabularaft_schema::{Layout, Record};
///
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "job", crate = "tabularaft_schema")]
/// struct Job { #[key] id: u8, timeout: std::time::Duration }
///
/// let layout = Layout::of::<Job>();
/// let record = layout.from_json(&serde_json::json!({"id": 1, "timeout": "250ms"}))?;
/// assert_eq!(Job::decode(&record)?.timeout.as_millis(), 250);
/// assert_eq!(layout.to_json(&record)?.to_string(), r#"{"id":1,"timeout":"0.25s"}"#);
/// assert!(layout.from_json(&serde_json::json!({"id": 256, "timeout": "1s"})).is_err());
/// # Ok::<(), tabularaft_schema::RecordError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Layout {
    pub(crate) version: u32,
    /// The lowest record version whose programs may use the table. It rises when the table is contracted or transformed.
    pub(crate) oldest: u32,
    /// The table that the record type names. Its migrations are registered under that name.
    pub(crate) record: Option<String>,
    /// The struct of the fields.
    pub(crate) root: LogicalType,
    /// False if it only stands for a shape: it is not stored then, and the first program gives it its ranges.
    pub(crate) is_declared: bool,
    /// What the programs have declared beside the fields. Since feature level 3.
    pub(crate) history: History,
    /// A hash of the version and of the fields without their ranges.
    encoding: u64,
    /// The same with the structures of tagged enums; 0 if it describes none.
    structure: u64,
    /// A hash of everything but the history.
    pub(crate) stamp: u64,
    /// The number of fields up to the last one in which a Rust type of this encoding can have a value that the table
    /// cannot hold.
    pub(crate) limited_fields: usize,
    /// The place of the field with `#[expires]`. Each read asks for it.
    pub(crate) expiry_place: Option<usize>,
    /// Follows from the history. Each write asks for it.
    pub(super) narrow_readers: Option<NarrowReaders>,
}

/// Persistent: the property of a definition in JSON.
const STORED_INDEXES: &str = "stored_indexes";

fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

impl Layout {
    /// The layout that says no more than the shape.
    #[must_use]
    pub fn of_shape(shape: &RecordShape) -> Self {
        let plain = |field: &FieldDef| Named::new(field.name.as_str(), LogicalType::plain(&field.field_type));
        Self::from_parts(shape.version, shape.version, None, shape.fields.iter().map(plain).collect(), false)
    }

    /// The layout of records with these fields.
    #[doc(hidden)]
    #[must_use]
    pub fn new(version: u32, fields: Vec<Named>) -> Self {
        Self::from_parts(version, version, None, fields, true)
    }

    pub(crate) fn from_parts(
        version: u32,
        oldest: u32,
        record: Option<String>,
        fields: Vec<Named>,
        is_declared: bool,
    ) -> Self {
        let mut widest = LogicalType::Struct(Named::widest(&fields));
        let mut structure = 0;
        if widest.has(|of| matches!(of, LogicalType::Tagged(_))) {
            structure = hash_of(&widest) | 1;
            widest = widest.without_details();
        }
        let encoding = hash_of((version, widest));
        let stamp = hash_of((version, oldest, &record, &fields, is_declared));
        let last_limited = fields.iter().rposition(|field| {
            let stored = field.of.stored();
            stored.has_floats() || field.of != LogicalType::plain(&stored)
        });
        let expiry_place = fields.iter().position(|field| field.is(Mark::Expires));
        let (root, limited_fields) = (LogicalType::Struct(fields), last_limited.map_or(0, |last| last + 1));
        let history = History::default();
        Self {
            version,
            oldest,
            record,
            root,
            is_declared,
            history,
            encoding,
            structure,
            stamp,
            limited_fields,
            expiry_place,
            narrow_readers: None,
        }
    }

    /// The same with other fields. `change` gets their struct.
    pub(crate) fn changed(&self, change: impl FnOnce(&mut LogicalType)) -> Self {
        let mut root = self.root.clone();
        change(&mut root);
        let fields = if let LogicalType::Struct(fields) = root { fields } else { Vec::new() };
        let changed =
            Self::from_parts(self.version, self.oldest, self.record.clone(), fields, self.is_declared);
        changed.with_history(self.history.clone())
    }

    /// The same, after a change of each field.
    pub(crate) fn with_each_field(&self, change: impl FnMut(&mut Named)) -> Self {
        self.changed(|root| {
            if let LogicalType::Struct(fields) = root {
                fields.iter_mut().for_each(change);
            }
        })
    }

    pub(crate) fn with_history(self, history: History) -> Self {
        Self { narrow_readers: history.narrow_readers(self.oldest..self.version), history, ..self }
    }

    /// The same as the layout of a record type, or as one that only stands for a shape.
    pub(crate) fn with_declared(self, is_declared: bool) -> Self {
        if self.is_declared == is_declared {
            return self;
        }
        let fields = self.fields().to_vec();
        Self::from_parts(self.version, self.oldest, self.record, fields, is_declared)
            .with_history(self.history)
    }

    pub(crate) const fn has_tagged_enums(&self) -> bool {
        self.structure != 0
    }

    /// The record version of the newest program that has declared the table.
    #[must_use]
    pub const fn version(&self) -> u32 {
        self.version
    }

    /// The lowest record version whose programs can use the table.
    #[must_use]
    pub const fn oldest_version(&self) -> u32 {
        self.oldest
    }

    #[doc(hidden)]
    #[must_use]
    pub fn fields(&self) -> &[Named] {
        match &self.root {
            LogicalType::Struct(fields) => fields,
            _ => &[],
        }
    }

    /// The field of this name or former name, with its place.
    #[doc(hidden)]
    #[must_use]
    pub fn field(&self, name: &str) -> Option<(usize, &Named)> {
        let place = Named::position(self.fields(), name)?;
        Some((place, self.fields().get(place)?))
    }

    /// The indexes that the remembered record versions have declared.
    #[doc(hidden)]
    pub fn declared_indexes(&self) -> impl Iterator<Item = &IndexDef> {
        self.history.declared.iter().flat_map(|declared| &declared.indexes)
    }

    /// Whether the record type that has declared the table names this table.
    #[doc(hidden)]
    #[must_use]
    pub fn is_of_record(&self, table: &str) -> bool {
        self.record.as_deref() == Some(table)
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn is_declared(&self) -> bool {
        self.is_declared
    }

    /// Whether the records of both have the same version and the same bytes.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub const fn encodes_as(&self, other: &Self) -> bool {
        // A layout that was stored without details has plain JSON in the place of each tagged enum.
        self.encoding == other.encoding
            && (self.structure == other.structure || self.structure == 0 || other.structure == 0)
    }

    /// Whether the shape alone can store the records. Only ranges, aliases and defaults are lost without the layout.
    #[doc(hidden)]
    #[must_use]
    pub fn fits_its_shape(&self) -> bool {
        self.fields().iter().all(|field| field.of.is_plain())
    }

    /// Whether it says nothing that the shape does not say.
    #[doc(hidden)]
    #[must_use]
    pub fn is_only(&self, shape: &RecordShape) -> bool {
        (self.version, self.oldest) == (shape.version, shape.version)
            && self.fields() == Self::of_shape(shape).fields()
            && self.history == History::default()
    }

    /// How the fields are stored.
    #[doc(hidden)]
    #[must_use]
    pub fn shape(&self, version: u32) -> RecordShape {
        RecordShape::new(version, self.fields().iter().map(|field| (field.name.as_str(), field.of.stored())))
    }

    /// The layout of another shape. A field that keeps its name and its stored type keeps its meaning.
    #[doc(hidden)]
    #[must_use]
    pub fn reshaped(&self, shape: &RecordShape) -> Self {
        let field = |field: &FieldDef| {
            let known = self.fields().iter().find(|known| known.name == field.name);
            let optional = known
                .map(|known| Named { of: LogicalType::Optional(known.of.clone().into()), ..known.clone() });
            let kept =
                known.cloned().into_iter().chain(optional).find(|kept| kept.of.stored() == field.field_type);
            kept.unwrap_or_else(|| Named::new(field.name.as_str(), LogicalType::plain(&field.field_type)))
        };
        let fields = shape.fields.iter().map(field).collect();
        Self::from_parts(shape.version, shape.version, self.record.clone(), fields, self.is_declared).closed()
    }

    /// The same with another type for one field.
    #[doc(hidden)]
    #[must_use]
    pub fn with_type(&self, name: &str, of: &LogicalType) -> Self {
        let field = |field: &Named| match field.name == name && field.of != *of {
            // A wider or narrower type of the same values keeps the field's default, aliases and marks.
            true if field.of.widest() == of.widest() => Named { of: of.clone(), ..field.clone() },
            true => Named::new(name, of.clone()),
            false => field.clone(),
        };
        Self::from_parts(
            self.version,
            self.oldest,
            self.record.clone(),
            self.fields().iter().map(field).collect(),
            true,
        )
    }

    /// Checks the names, the types and the defaults against their limits.
    #[doc(hidden)]
    pub fn validate(&self) -> Result<(), String> {
        for field in self.fields() {
            let valid = field.of.validate(1);
            valid.map_err(|why| format!("field `{}`: {why}", field.name))?;
        }
        validate_names(self.fields())?;
        if !(1..=self.version).contains(&self.oldest) {
            return Err("the record versions of the layout are not in order; they start at 1".to_owned());
        }
        check_defaults(&self.root)
    }

    /// A definition in JSON, with this layout as its property `layout` unless the shape says it all, and with
    /// `stored_indexes` if that option is on.
    #[doc(hidden)]
    #[must_use]
    pub fn with_definition(&self, def: &TableDef) -> Json {
        let mut json = serde_json::json!(def);
        // Programs read the definition of a plain table as a `TableDef`, which refuses other properties.
        let is_plain = self.clone().with_history(History::default()).is_only(&def.shape);
        if let Some(object) = json.as_object_mut().filter(|_| self.stores_indexes()) {
            object.insert(STORED_INDEXES.to_owned(), Json::Bool(true));
        }
        if let Some(object) = json.as_object_mut().filter(|_| !is_plain) {
            object.insert("layout".to_owned(), serde_json::json!(self.with_stored_indexes(false)));
        }
        json
    }

    /// Reads what [`with_definition`](Self::with_definition) writes.
    ///
    /// # Errors
    /// It is no definition, or the layout does not fit it.
    #[doc(hidden)]
    pub fn read_definition(mut json: Json) -> serde_json::Result<(TableDef, Self)> {
        let layout = json.as_object_mut().and_then(|object| object.shift_remove("layout"));
        let option = json.as_object_mut().and_then(|object| object.shift_remove(STORED_INDEXES));
        let def: TableDef = serde_json::from_value(json)?;
        let layout = layout.map_or_else(|| Ok(Self::of_shape(&def.shape)), serde_json::from_value)?;
        // A dump may have the option only in its layout.
        let stores_indexes = option.map_or(Ok(layout.stores_indexes()), serde_json::from_value)?;
        let layout = layout.with_stored_indexes(stores_indexes);
        layout.check_table(&def).map_err(<serde_json::Error as serde::de::Error>::custom)?;
        Ok((def, layout))
    }
}

fn check_defaults(of: &LogicalType) -> Result<(), String> {
    if let LogicalType::Struct(fields) = of {
        for field in fields.iter().filter(|field| field.default.is_some()) {
            field.initial().map_err(|error| format!("the default of {}", error.within(&field.name)))?;
        }
    }
    of.children().into_iter().try_for_each(check_defaults)
}

impl PartialEq for Layout {
    fn eq(&self, other: &Self) -> bool {
        (self.version, self.oldest, &self.record, &self.root, &self.history)
            == (other.version, other.oldest, &other.record, &other.root, &other.history)
    }
}

impl Eq for Layout {}
