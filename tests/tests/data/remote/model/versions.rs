//! Three versions of one struct, for each kind of table.

use serde::{Deserialize, Serialize};
use tabularaft::Record;
use tabularaft::schema::{IndexHandle, register_migration};

use super::operations::Row;

pub(super) trait Version: Record<Key = u64> {
    fn of(row: &Row) -> Self;
    fn row(self) -> Row;
    fn team_index() -> IndexHandle<Self, u8>;
}

/// Version 2 expands the table by a name and a wider score. Version 3 needs a migration, which doubles the score.
pub(super) trait Kind {
    type V1: Version;
    type V2: Version;
    type V3: Version;
}

macro_rules! version {
    ($type:ident, $table:tt, $kind:tt, $version:tt, $score:ident $(, $name:ident)?) => {
        #[derive(Record, Serialize, Deserialize)]
        #[record(table = $table, kind = $kind, copy = "ram", version = $version)]
        pub(super) struct $type {
            #[key]
            id: u64,
            $($name: Option<String>,)?
            #[index]
            team: u8,
            score: $score,
        }

        impl Version for $type {
            fn of(row: &Row) -> Self {
                Self { id: row.id, $($name: row.$name.clone(),)? team: row.team, score: row.score as $score }
            }

            fn row(self) -> Row {
                let name = None$(.or(self.$name))?;
                Row { id: self.id, name, team: self.team, score: self.score as u32 }
            }

            fn team_index() -> IndexHandle<Self, u8> {
                Self::indexes().team
            }
        }
    };
}

macro_rules! kind {
    ($marker:ident, $table:tt, $kind:tt, $v1:ident, $v2:ident, $v3:ident) => {
        pub(super) struct $marker;

        version!($v1, $table, $kind, 1, u16);
        version!($v2, $table, $kind, 2, u64, name);
        version!($v3, $table, $kind, 3, u8, name);

        impl From<$v2> for $v3 {
            fn from(old: $v2) -> Self {
                Self { id: old.id, name: old.name, team: old.team, score: 2 * old.score as u8 }
            }
        }

        register_migration!($v2 => $v3);

        impl Kind for $marker {
            type V1 = $v1;
            type V2 = $v2;
            type V3 = $v3;
        }
    };
}

kind!(Set, "modelled_set", "set", SetV1, SetV2, SetV3);
kind!(OrderedSet, "modelled_ordered_set", "ordered-set", OrderedV1, OrderedV2, OrderedV3);
kind!(Bag, "modelled_bag", "bag", BagV1, BagV2, BagV3);
