//! Random writes and queries, in terms of no API.

use std::ops::Range;

use rand::RngExt as _;
use rand::rngs::StdRng;

const IDS: u64 = 10;
const TEAMS: u8 = 4;
const SCORES: u32 = 5;

/// A record of any version. Version 1 has no name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Row {
    pub(super) id: u64,
    pub(super) name: Option<String>,
    pub(super) team: u8,
    pub(super) score: u32,
}

impl Row {
    pub(super) fn any(random: &mut StdRng) -> Self {
        Self {
            id: random.random_range(0..IDS),
            name: [None, Some("ann"), Some("bob")][random.random_range(0..3)].map(str::to_owned),
            team: random.random_range(0..TEAMS),
            score: random.random_range(0..SCORES),
        }
    }

    pub(super) fn in_version(&self, version: u8) -> Self {
        Self { name: self.name.clone().filter(|_| version > 1), ..self.clone() }
    }
}

#[derive(Clone, Debug)]
pub(super) enum Write {
    Put(Row),
    Delete(u64),
    DeleteObject(Row),
    /// Changes one field of the record, if there is one. Not for bags.
    Patch(u64, Change),
}

#[derive(Clone, Debug)]
pub(super) enum Change {
    Team(u8),
    Name(Option<String>),
}

impl Change {
    pub(super) fn made_to(&self, row: Row) -> Row {
        match self.clone() {
            Self::Team(team) => Row { team, ..row },
            Self::Name(name) => Row { name, ..row },
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Key,
    Score,
    Team,
}

#[derive(Clone, Debug)]
pub(super) struct Query {
    /// A scan of the index has only `teams`, and their order.
    pub(super) scans_index: bool,
    pub(super) ids: Option<Range<u64>>,
    pub(super) teams: Option<Range<u8>>,
    pub(super) unwanted_score: Option<u32>,
    pub(super) order: Order,
    pub(super) reverse: bool,
}

impl Query {
    pub(super) const ALL: Self = Self {
        scans_index: false,
        ids: None,
        teams: None,
        unwanted_score: None,
        order: Order::Key,
        reverse: false,
    };

    pub(super) fn any(random: &mut StdRng) -> Self {
        let first_id = random.random_range(0..IDS / 2);
        let first_team = random.random_range(0..TEAMS);
        let teams = first_team..first_team + random.random_range(1..4);
        let reverse = random.random();
        if random.random_bool(0.25) {
            return Self { scans_index: true, teams: Some(teams), order: Order::Team, reverse, ..Self::ALL };
        }
        Self {
            scans_index: false,
            ids: random.random_bool(0.4).then(|| first_id..first_id + random.random_range(1..IDS)),
            teams: random.random_bool(0.5).then_some(teams),
            unwanted_score: random.random_bool(0.4).then(|| random.random_range(0..SCORES)),
            order: [Order::Key, Order::Key, Order::Score, Order::Team][random.random_range(0..4)],
            reverse,
        }
    }
}
