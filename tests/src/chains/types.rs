//! Four versions of a record. The fourth has two forms: one with a migration, and one that uses a former name again.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tabularaft::{FieldShape, Record};

macro_rules! shapes {
    ($($item:item)*) => {$(
        #[derive(FieldShape, Serialize, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
        $item
    )*};
}

shapes! {
    struct Member1 { name: u32, role: u32 }
    struct Member2 { #[serde(default)] admin: u32, name: u32, role: u32 }
    struct Member3 { #[serde(alias = "name")] nick: u64, #[serde(default)] admin: u32 }
    struct Line1 { sku: u32, count: u32 }
    struct Line2 { #[key] sku: u32, count: u32, discount: Option<u32> }
    struct Grant1 { role: u32 }
    struct Grant2 { project: Option<u32>, role: u32 }
    enum Plan1 { Free, Paid, Gold }
    enum Plan2 { Gold, Free, Paid }
    enum State1 { Idle {}, Busy { worker: u32 } }
    enum State2 { Busy { since: Option<u32>, worker: u32 }, Idle {} }
    #[serde(tag = "type")]
    enum Body1 { Text { text: u32 }, Order { lines: Vec<Line1>, guests: Vec<Member1> } }
    #[serde(tag = "type")]
    enum Body2 {
        Text { text: u32, #[serde(skip_serializing_if = "Option::is_none")] caption: Option<u32> },
        Order { lines: Vec<Line2>, guests: Vec<Member2> },
    }
    #[serde(tag = "type", deny_unknown_fields)]
    enum Body3 { Order { lines: Vec<Line2>, guests: Vec<Member3> }, Text { caption: Option<u32> } }
}

macro_rules! version {
    ($name:ident($($options:tt)*) $member:ty, $line:ty, $grant:ty, $plan:ty, $state:ty, $body:ty { $($more:tt)* }) => {
        #[derive(Record, Serialize, Deserialize)]
        #[record(kind = "ordered-set", copy = "ram", $($options)*)]
        pub(super) struct $name {
            #[key]
            id: u64,
            amount: u64,
            members: Vec<$member>,
            lines: Vec<$line>,
            grants: BTreeSet<$grant>,
            homes: BTreeMap<String, $member>,
            #[index]
            plan: $plan,
            state: $state,
            body: $body,
            $($more)*
        }
    };
}

version!(First(table = "team") Member1, Line1, Grant1, Plan1, State1, Body1 {
    #[index(name = "who")] name: u32, fax: u32
});
version!(Second(table = "team", version = 2, drops = "fax") Member2, Line2, Grant2, Plan2, State2, Body2 {
    note: Option<u32>, #[index(name = "who")] #[serde(alias = "name")] login: u32
});
version!(Third(table = "team", version = 3, drops = "fax", drops = "members.role",
    drops = "homes.role", drops = "body.Order.guests.role", drops = "body.Text.text") Member3, Line2, Grant2, Plan2, State2, Body3 {
    #[index(name = "who")] note: Option<u32>, #[serde(alias = "name")] login: u64
});
// Migrations are registered by the table that their type names, so this one names another than it uses.
version!(Migrated(table = "team_in_cents", version = 4) Member3, Line2, Grant2, Plan2, State2, Body3 {
    #[index(name = "who")] note: Option<u32>, #[serde(alias = "name")] login: u64
});
version!(Renamed(table = "team", version = 4, drops = "fax", drops = "members.role",
    drops = "homes.role", drops = "body.Order.guests.role", drops = "body.Text.text") Member3, Line2, Grant2, Plan2, State2, Body3 {
    #[index(name = "who")] note: Option<u32>, login: u64, #[serde(default)] name: u32
});

impl From<Third> for Migrated {
    fn from(old: Third) -> Self {
        let Third { id, amount, members, lines, grants, homes, plan, state, body, note, login } = old;
        Self { id, amount: amount * 100, members, lines, grants, homes, plan, state, body, note, login }
    }
}

tabularaft::schema::register_migration!(Third => Migrated);
