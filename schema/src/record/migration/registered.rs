//! Migrations that the program brings along.

use crate::layout::table_layout::Layout;
use crate::record::value::Value;

/// How records of one version become records of a later one; made by
/// [`register_migration!`](crate::register_migration).
pub struct Migration {
    table: &'static str,
    from: fn() -> u32,
    to: fn() -> u32,
    pub(super) step: MigrationStep,
    /// The layouts of the two Rust types, if the macro has seen them.
    pub(super) layouts: Option<fn() -> [&'static Layout; 2]>,
}

/// What is migrated.
#[derive(Clone, Copy, Debug)]
pub(super) enum MigrationStep {
    /// Encoded records of Rust types.
    Records(fn(&[u8]) -> Result<Vec<u8>, String>),
    /// The values of the fields, in the order of the two shapes.
    Values(fn(Vec<Value>) -> Result<Vec<Value>, String>),
}

impl Migration {
    /// A migration between two Rust types.
    #[must_use]
    pub const fn of_records(
        table: &'static str,
        from: fn() -> u32,
        to: fn() -> u32,
        migrate: fn(&[u8]) -> Result<Vec<u8>, String>,
    ) -> Self {
        Self { table, from, to, step: MigrationStep::Records(migrate), layouts: None }
    }

    /// A migration of values, for shapes of which the program has no types.
    #[must_use]
    pub const fn of_values(
        table: &'static str,
        from: fn() -> u32,
        to: fn() -> u32,
        migrate: fn(Vec<Value>) -> Result<Vec<Value>, String>,
    ) -> Self {
        Self { table, from, to, step: MigrationStep::Values(migrate), layouts: None }
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn with_layouts(self, layouts: fn() -> [&'static Layout; 2]) -> Self {
        Self { layouts: Some(layouts), ..self }
    }

    /// The versions from and to which it leads.
    pub(crate) fn versions(&self) -> (u32, u32) {
        ((self.from)(), (self.to)())
    }

    /// The migrations of a table that lead to a version after `after` and up to `upto`.
    pub(crate) fn between(table: &str, after: u32, upto: u32) -> Vec<&'static Self> {
        let is_between = |(from, to): (u32, u32)| from < to && after < to && to <= upto;
        let of_table = inventory::iter::<Self>.into_iter().filter(|migration| migration.table == table);
        of_table.filter(|migration| is_between(migration.versions())).collect()
    }
}

inventory::collect!(Migration);

/// Registers a migration in every program this crate is linked into. Write the macro outside of functions.
///
/// Between two record types of one table, the later one is made `From` the earlier one, or `TryFrom` it if that may
/// fail. Without types, a function takes the values of the fields of the old shape and returns those of the new one.
///
/// A migration MUST be pure, and MUST leave the key as it is: every node of the cluster reads
/// records of earlier versions through it until they are rewritten, and all nodes must get the same result.
/// A panic counts as an error of the migration at that record.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use tabularaft_schema::{Record, Value, register_migration};
///
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "user", crate = "tabularaft_schema")]
/// struct UserV1 {
///     #[key]
///     name: String,
///     mail: String,
/// }
///
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "user", version = 2, crate = "tabularaft_schema")]
/// struct User {
///     #[key]
///     name: String,
///     mails: Vec<String>,
/// }
///
/// impl From<UserV1> for User {
///     fn from(old: UserV1) -> Self {
///         User { name: old.name, mails: vec![old.mail] }
///     }
/// }
///
/// register_migration!(UserV1 => User);
///
/// // The same without types, of another table.
/// fn to_millimetres(mut values: Vec<Value>) -> Result<Vec<Value>, String> {
///     match values.get_mut(1) {
///         Some(Value::U64(size)) => *size *= 1000,
///         _ => return Err("the second field is no number".into()),
///     }
///     Ok(values)
/// }
///
/// register_migration!("part", 1 => 2, to_millimetres);
/// # fn main() {}
/// ```
#[macro_export]
macro_rules! register_migration {
    ($old:ty => $new:ty $(,)?) => {
        const _: () = {
            $crate::__private::inventory::submit! {
                $crate::Migration::of_records(
                    <$new as $crate::Record>::TABLE,
                    || <$old as $crate::Record>::table_def().shape.version,
                    || <$new as $crate::Record>::table_def().shape.version,
                    |record| $crate::__private::migrate_records::<$old, $new>(record),
                )
                .with_layouts(|| [$crate::Layout::of::<$old>(), $crate::Layout::of::<$new>()])
            }
        };
    };
    ($table:literal, $from:literal => $to:literal, $function:path $(,)?) => {
        const _: () = {
            $crate::__private::inventory::submit! {
                $crate::Migration::of_values($table, || $from, || $to, $function)
            }
        };
    };
}
