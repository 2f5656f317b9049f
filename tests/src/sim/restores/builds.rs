//! The builds of an application with one table of orders. Several builds have the same record version.

use std::marker::PhantomData;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use tabularaft::Record;

use super::history::Rules;
use super::program::{Order, Program};

/// The first record version with the field `ends`.
pub(super) const VERSION_WITH_ENDS: u32 = 3;

#[derive(Clone, Copy)]
pub(super) struct Build {
    pub(super) name: &'static str,
    pub(super) version: u32,
    pub(super) rules: Rules,
    /// Whether the build has the migration from euros to cents, and runs it at its start.
    pub(super) has_cents: bool,
    pub(super) program: &'static dyn Program,
}

impl std::fmt::Debug for Build {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} (version {})", self.name, self.version)
    }
}

macro_rules! build {
    (
        $build:ident = $name:ident($table:tt, $version:tt $($options:tt)*) $rules:expr, cents: $has_cents:expr,
        { $($(#[$mark:ident])? $field:ident: $of:ty),* } $(end: $end:ident)?
    ) => {
        #[derive(Record, Serialize, Deserialize, Default)]
        #[record(table = $table, kind = "ordered-set", version = $version $($options)*)]
        struct $name {
            #[key]
            id: u64,
            stamp: u64,
            amount: u64,
            $($(#[$mark])? $field: $of),*
        }

        impl Order for $name {
            fn new(id: u64, stamp: u64, amount: u64, _end: Option<SystemTime>) -> Self {
                let mut order = Self::default();
                (order.id, order.stamp, order.amount) = (id, stamp, amount);
                $(order.$end = _end;)?
                order
            }

            fn parts(&self) -> (u64, u64, u64) {
                (self.id, self.stamp, self.amount)
            }
        }

        pub(super) const $build: Build = Build {
            name: stringify!($name),
            version: $version,
            rules: $rules,
            has_cents: $has_cents,
            program: &PhantomData::<fn() -> $name>,
        };
    };
}

const LASTING: Rules = Rules::NONE;
const BRIEF: Rules = Rules { ttl_ms: Some(600), ..Rules::NONE };
const BY_FIELD: Rules = Rules { by_field: true, ..Rules::NONE };
const LIMITED: Rules = Rules { records_max: Some(12), ..Rules::NONE };
const IN_RAM: Rules = Rules { is_ram: true, ..Rules::NONE };

build!(FIRST = First("order", 1) LASTING, cents: false, {});
build!(FIRST_BRIEF = FirstBrief("order", 1, ttl_ms = 600) BRIEF, cents: false, {});
build!(FIRST_IN_RAM = FirstInRam("order", 1, copy = "ram") IN_RAM, cents: false, {});
build!(NOTED = Noted("order", 2) LASTING, cents: false, { note: Option<u64> });
build!(NOTED_BRIEF = NotedBrief("order", 2, ttl_ms = 600) BRIEF, cents: false, { note: Option<u64> });
build!(NOTED_LIMITED = NotedLimited("order", 2, records_max = 12) LIMITED, cents: false, { note: Option<u64> });
build!(NOTED_IN_RAM = NotedInRam("order", 2, copy = "ram") IN_RAM, cents: false, { note: Option<u64> });
build!(NOTED_DISC_ONLY = NotedDiscOnly("order", 2, copy = "disc-only") LASTING, cents: false, { note: Option<u64> });
build!(ENDING = Ending("order", 3) BY_FIELD, cents: false,
    { note: Option<u64>, #[expires] ends: Option<SystemTime> } end: ends);
build!(ENDLESS = Endless("order", 3) LASTING, cents: false,
    { note: Option<u64>, ends: Option<SystemTime> } end: ends);
build!(LAST_IN_EUROS = LastInEuros("order", 4) LASTING, cents: false,
    { note: Option<u64>, ends: Option<SystemTime> } end: ends);
build!(UNMIGRATED = Unmigrated("order", 5) LASTING, cents: false,
    { note: Option<u64>, ends: Option<SystemTime> } end: ends);
// A migration is linked into the whole process under the table that its type names. So these types name another table
// than they use, and the types above stand for builds without the migration.
build!(CENTS = Cents("order_in_cents", 5) LASTING, cents: true,
    { note: Option<u64>, ends: Option<SystemTime> } end: ends);
build!(CENTS_BRIEF = CentsBrief("order_in_cents", 5, ttl_ms = 600) BRIEF, cents: true,
    { note: Option<u64>, ends: Option<SystemTime> } end: ends);
build!(NEWEST = Newest("order_in_cents", 6) LASTING, cents: true,
    { ends: Option<SystemTime>, coupon: Option<u64> } end: ends);

impl From<LastInEuros> for Cents {
    fn from(old: LastInEuros) -> Self {
        // A second migration must show as a wrong amount, and not as a refusal.
        let amount = old.amount.saturating_mul(100);
        Self { id: old.id, stamp: old.stamp, amount, note: old.note, ends: old.ends }
    }
}

tabularaft::schema::register_migration!(LastInEuros => Cents);

/// The builds that may stay deployed. [`UNMIGRATED`] is always taken back: it would read cents as euros.
pub(super) const BUILDS: [Build; 14] = [
    FIRST,
    FIRST_BRIEF,
    FIRST_IN_RAM,
    NOTED,
    NOTED_BRIEF,
    NOTED_LIMITED,
    NOTED_IN_RAM,
    NOTED_DISC_ONLY,
    ENDING,
    ENDLESS,
    LAST_IN_EUROS,
    CENTS,
    CENTS_BRIEF,
    NEWEST,
];

/// Builds with a rule by mistake, and their corrections under the same record version.
pub(super) const CORRECTIONS: [(Build, Build); 5] = [
    (NOTED_BRIEF, NOTED),
    (NOTED_LIMITED, NOTED),
    (NOTED_IN_RAM, NOTED),
    (ENDING, ENDLESS),
    (CENTS_BRIEF, CENTS),
];

impl Build {
    /// The amount of the order that a write with this stamp has made, in the unit of this build.
    pub(super) fn amount_of(&self, stamp: u64) -> u64 {
        if self.has_cents { stamp * 100 } else { stamp }
    }
}
