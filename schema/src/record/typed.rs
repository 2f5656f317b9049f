//! Rust types that are records of a table.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::RecordError;
use crate::handles::index::Handles;
use crate::key::encoded::Key;
use crate::key::lookup::KeyFor;
use crate::record::declaration::Declaration;
use crate::table::definition::TableDef;

/// A Rust type whose values are the records of a table; made by `#[derive(Record)]`.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use tabularaft_schema::{KeyFor, NodeName, Record};
///
/// /// Which node serves a topic.
/// #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
/// #[record(table = "route", kind = "bag", copy = "ram", owned, crate = "tabularaft_schema")]
/// struct Route {
///     #[key]
///     topic: String,
///     #[index]
///     node: NodeName,
/// }
///
/// let route = Route { topic: "sensors/1".into(), node: "emq1@10.0.0.1".parse()? };
/// let bytes = route.encode()?;
/// assert_eq!(Route::decode(&bytes)?, route);
/// assert_eq!(route.key(), KeyFor::<String>::to_key("sensors/1"));
///
/// // Programs without the Rust type read the same bytes by the table's definition.
/// let def = Route::table_def();
/// assert_eq!(def.shape.to_json(&bytes)?.to_string(), r#"{"topic":"sensors/1","node":"emq1@10.0.0.1"}"#);
/// # Ok::<(), tabularaft_schema::Error>(())
/// ```
///
/// # Attributes of the struct: `#[record(…)]`
///
/// | attribute | meaning | default |
/// |---|---|---|
/// | `table = "…"` | the table's name | required |
/// | `kind = "set"`, `"ordered-set"`, `"bag"` | see [`TableKind`](crate::table::table_kind::TableKind) | `"set"` |
/// | `copy = "ram"`, `"disc"`, `"disc-only"` | the default mode in which nodes hold the table, see [`CopyMode`](crate::table::copy_mode::CopyMode) | `"disc"` |
/// | `version = 1` | the record version; raise it when the fields change | `1` |
/// | `drops = "fax"` | this version drops that former field, and no new field is its new name; once for each such field | none |
/// | `owned` | records are deleted with the incarnation that wrote them | no |
/// | `local_content` | every node has a private content | no |
/// | `stored_indexes` | disc-only copies keep their field indexes and their expiry index on disk | no |
/// | `load_order = 0` | tables of higher order are loaded earlier | `0` |
/// | `record_bytes_max = 65536` | the most bytes a record may have | none |
/// | `index(name = "…", function = "…")` | a secondary index over what a [registered function](crate::register_index_function) makes of a record; `unique` may follow | none |
/// | `index(name = "…", fields(room, sent))` | a secondary index over up to four fields; a nested one is written with its type, as `home.city: String`; `unique` may follow | none |
/// | `read_only` | writes are refused until it is changed at run time | no |
/// | `ttl = "30s"` or `ttl_ms = 30000` | how long after its last write a record is deleted; for example `500ms`, `5m`, `1h30m` or `7d` | never |
/// | `records_max = 1000`, `bytes_max = 1000000` | how much the table may hold | no limit |
/// | `crate = "…"` | the path to this crate | `"::tabularaft::schema"` |
///
/// # Attributes of fields
///
/// `#[key]` on one field, or on several for a compound key in the order of the fields. `#[index]` for a secondary
/// index over the field's value, in parentheses `unique` if no two records may have the same value, `each` for the
/// items of a list one by one, `name = "…"` for another name than the field's. `#[record(serde)]` stores a field of any
/// serde type as JSON. `#[expires]` marks a timestamp, which may be optional, at which the record is deleted.
///
/// Serde's `rename`, `rename_all`, `alias`, `default`, `skip` and `skip_serializing_if` mean in the table what they mean
/// to serde. A field with `with` is stored as the JSON that its functions write. `flatten` is refused.
///
/// # Contract
///
/// An implementation by hand MUST
/// * serialise, with `postcard`, to the bytes of `table_def().shape`, in the order of its fields;
/// * return the same definition always, and `TABLE` as its name;
/// * return as `key` what `table_def().key_of_record` makes of the encoded record.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not the record of a table",
    label = "not a record",
    note = "above the struct write #[derive(Record, Serialize, Deserialize)] and #[record(table = \"…\")], and above its key field #[key]"
)]
pub trait Record: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// What identifies a record: the type of the one key field, or a tuple of the types of several.
    type Key: KeyFor<Self::Key> + Send + Sync + 'static;

    /// The name of the table.
    const TABLE: &'static str;

    /// Whether serde always writes equal records as equal bytes. False if a `HashMap` or a set is inside; then
    /// [`encode`](Self::encode) puts them in order.
    const ORDERED: bool = true;

    /// Whether the type declares the option [`StoredIndexes`](crate::TableOption::StoredIndexes), for which a
    /// [`TableDef`] has no field.
    const STORED_INDEXES: bool = false;

    /// The former fields that this version drops, although a new field could hold their values.
    const DROPS: &'static [&'static str] = &[];

    /// The definition of the table.
    fn table_def() -> TableDef;

    /// This record's encoded key.
    fn key(&self) -> Key;

    /// The record as bytes, in its one encoding.
    ///
    /// # Errors
    /// [`RecordError`] if a value cannot be stored, or an implementation by hand breaks its contract.
    #[inline]
    fn encode(&self) -> Result<Vec<u8>, RecordError> {
        Self::declaration().encode(self)
    }

    /// The record of these bytes.
    ///
    /// # Errors
    /// [`RecordError::Decode`] with the key and the field if they are no record of this type,
    /// [`RecordError::TrailingBytes`] if more bytes follow it.
    #[inline]
    fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        Self::declaration().decode(bytes)
    }

    /// A struct with a [`Field`](crate::Field) for each field of a derived record, under the same names.
    #[must_use]
    fn fields() -> <Self as Handles>::Fields
    where
        Self: Handles,
    {
        Self::handles().0
    }

    /// A struct with an [`IndexHandle`](crate::IndexHandle) for each index that a derived record declares. An index
    /// without a name of its own has that of its field.
    #[must_use]
    fn indexes() -> <Self as Handles>::Indexes
    where
        Self: Handles,
    {
        Self::handles().1
    }

    /// The definition with the logical types.
    #[doc(hidden)]
    #[must_use]
    fn declaration() -> &'static Declaration {
        Declaration::by_hand::<Self>()
    }
}
