//! Three versions of one struct, for each kind of table, and the struct with the options that only a declaration can give.

use serde::{Deserialize, Serialize};
use tabularaft::Record;
use tabularaft::schema::{FieldUpdate, IndexHandle, register_migration};

use super::operations::Row;

pub(super) trait Version: Record<Key = u64> + Clone {
    fn of(row: &Row) -> Self;
    fn row(self) -> Row;
    fn team_index() -> IndexHandle<Self, u8>;
    fn due_index() -> IndexHandle<Self, Option<u8>>;
    fn score_at_least(score: u32) -> FieldUpdate<Self>;
}

/// Version 2 expands the table by a name and a wider score. Version 3 needs a migration, which doubles the score.
pub(super) trait Kind {
    type V1: Version;
    type V2: Version;
    type V3: Version;
}

macro_rules! version {
    ($type:ident, $table:tt, $kind:tt, [$($option:ident)?], $version:tt, $score:ident $(, $name:ident)?) => {
        #[derive(Record, Serialize, Deserialize, Clone)]
        #[record(table = $table, kind = $kind, copy = "ram", version = $version $(, $option)?)]
        pub(super) struct $type {
            #[key]
            id: u64,
            $($name: Option<String>,)?
            #[index]
            team: u8,
            score: $score,
            #[index]
            due: Option<u8>,
        }

        impl Version for $type {
            fn of(row: &Row) -> Self {
                let Row { id, team, due, .. } = *row;
                Self { id, $($name: row.$name.clone(),)? team, score: row.score as $score, due }
            }

            fn row(self) -> Row {
                let name = None$(.or(self.$name))?;
                Row { id: self.id, name, team: self.team, score: self.score as u32, due: self.due }
            }

            fn team_index() -> IndexHandle<Self, u8> {
                Self::indexes().team
            }

            fn due_index() -> IndexHandle<Self, Option<u8>> {
                Self::indexes().due
            }

            fn score_at_least(score: u32) -> FieldUpdate<Self> {
                Self::fields().score.at_least(score.into())
            }
        }
    };
}

macro_rules! kind {
    ($marker:ident, $table:tt, $kind:tt, $v1:ident, $v2:ident, $v3:ident) => {
        pub(super) struct $marker;

        version!($v1, $table, $kind, [], 1, u16);
        version!($v2, $table, $kind, [], 2, u64, name);
        version!($v3, $table, $kind, [], 3, u8, name);

        impl From<$v2> for $v3 {
            fn from(old: $v2) -> Self {
                Self { id: old.id, name: old.name, team: old.team, score: 2 * old.score as u8, due: old.due }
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

/// A struct that never changes.
macro_rules! with_option {
    ($type:ident, $table:tt, $kind:tt, $option:ident) => {
        version!($type, $table, $kind, [$option], 1, u16);

        impl Kind for $type {
            type V1 = Self;
            type V2 = Self;
            type V3 = Self;
        }
    };
}

kind!(Set, "modelled_set", "set", SetV1, SetV2, SetV3);
kind!(OrderedSet, "modelled_ordered_set", "ordered-set", OrderedV1, OrderedV2, OrderedV3);
kind!(Bag, "modelled_bag", "bag", BagV1, BagV2, BagV3);

with_option!(OwnedSet, "modelled_owned_set", "set", owned);
with_option!(OwnedOrderedSet, "modelled_owned_ordered_set", "ordered-set", owned);
with_option!(OwnedBag, "modelled_owned_bag", "bag", owned);
with_option!(LocalSet, "modelled_local_set", "set", local_content);
with_option!(LocalOrderedSet, "modelled_local_ordered_set", "ordered-set", local_content);
with_option!(LocalBag, "modelled_local_bag", "bag", local_content);
