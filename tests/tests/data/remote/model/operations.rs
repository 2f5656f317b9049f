//! Random writes and queries, in terms of no API.

use std::fmt::Debug;
use std::ops::Range;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;

const IDS: u64 = 10;
const TEAMS: u8 = 4;
const SCORES: u32 = 5;
const DUES: u8 = 4;

/// A record of any version. Version 1 has no name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Row {
    pub(super) id: u64,
    pub(super) name: Option<String>,
    pub(super) team: u8,
    pub(super) score: u32,
    pub(super) due: Option<u8>,
}

impl Row {
    pub(super) fn any(random: &mut StdRng) -> Self {
        Self {
            id: random.random_range(0..IDS),
            name: [None, Some("ann"), Some("bob")][random.random_range(0..3)].map(str::to_owned),
            team: random.random_range(0..TEAMS),
            score: random.random_range(0..SCORES),
            due: random.random_bool(0.6).then(|| random.random_range(0..DUES)),
        }
    }

    pub(super) fn in_version(&self, version: u8) -> Self {
        Self { name: self.name.clone().filter(|_| version > 1), ..self.clone() }
    }
}

#[derive(Clone, Debug)]
pub(super) enum Write {
    Put(Row),
    PutMany(Row),
    PutNew(Row),
    PutExisting(Row),
    Swap(Seen, Row),
    Replace {
        expected: Row,
        row: Row,
    },
    Delete(u64),
    DeleteSeen(Seen, u64),
    DeleteObject(Row),
    Take(u64),
    /// Changes one field of the record, if there is one.
    Patch(u64, Change),
    /// Has the leader raise the score to this number.
    AtLeast(u64, u32),
    /// The bulk deletion of a query for this key.
    DeleteWhere(u64),
    /// The bulk update of a query for this key.
    UpdateWhere(u64, Change),
    Clear,
}

/// One state of a record, as the model and as the store number it. Both numbers are 0 for a free key.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Seen {
    pub(super) stamp: u64,
    pub(super) version: u64,
}

/// What a write returns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The write was accepted, and the handle says no more.
    Accepted,
    /// A count of records, or the new score.
    Number(u64),
    Taken(Option<Row>),
    KeyExists,
    NoSuchRecord,
    VersionDiffers,
    ValueDiffers,
    /// The table does not take this write in this way, whatever its records are.
    Unsupported,
    Failed(String),
}

impl Outcome {
    /// Each handle wraps a refusal in errors of its own, so the refusal is recognized by its name.
    pub(super) fn of_error(error: impl Debug) -> Self {
        let text = format!("{error:?}");
        let refusals = [
            ("KeyExists", Self::KeyExists),
            ("NoSuchRecord", Self::NoSuchRecord),
            ("VersionDiffers", Self::VersionDiffers),
            ("ValueDiffers", Self::ValueDiffers),
            ("NotApplicable", Self::Unsupported),
            ("Invalid", Self::Unsupported),
            ("local content", Self::Unsupported),
            ("owned by nodes", Self::Unsupported),
        ];
        let refusal = refusals.into_iter().find(|(name, _)| text.contains(name));
        refusal.map_or(Self::Failed(text), |(_, refusal)| refusal)
    }

    pub(super) fn meets(&self, expected: &Self) -> bool {
        self == expected || (*self == Self::Accepted && matches!(expected, Self::Number(_)))
    }
}

impl From<()> for Outcome {
    fn from((): ()) -> Self {
        Self::Accepted
    }
}

impl From<u64> for Outcome {
    fn from(records: u64) -> Self {
        Self::Number(records)
    }
}

impl From<bool> for Outcome {
    fn from(was_there: bool) -> Self {
        Self::Number(was_there.into())
    }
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
pub(super) enum Field {
    Score,
    Team,
    Due,
}

impl Field {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Score => "score",
            Self::Team => "team",
            Self::Due => "due",
        }
    }
}

/// A range that may be open at one end. It includes `from`, and excludes `to`.
#[derive(Clone, Copy, Debug)]
pub(super) struct OpenRange {
    pub(super) from: Option<u8>,
    pub(super) to: Option<u8>,
}

impl OpenRange {
    fn any(random: &mut StdRng) -> Self {
        let from = random.random_range(0..DUES);
        let to = from + random.random_range(1..3);
        match random.random_range(0..3) {
            0 => Self { from: Some(from), to: None },
            1 => Self { from: None, to: Some(to) },
            _ => Self { from: Some(from), to: Some(to) },
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Query {
    /// A scan of an index has only `teams` or `dues`, and the order of that field.
    pub(super) scans_index: bool,
    pub(super) without_none: bool,
    pub(super) ids: Option<Range<u64>>,
    pub(super) teams: Option<Range<u8>>,
    pub(super) dues: Option<OpenRange>,
    pub(super) unwanted_score: Option<u32>,
    /// The key follows these fields.
    pub(super) order: Vec<Field>,
    pub(super) reverse: bool,
    /// Only for a read of records.
    pub(super) offset: usize,
}

impl Query {
    pub(super) const ALL: Self = Self {
        scans_index: false,
        without_none: false,
        ids: None,
        teams: None,
        dues: None,
        unwanted_score: None,
        order: Vec::new(),
        reverse: false,
        offset: 0,
    };

    pub(super) fn of_key(id: u64) -> Self {
        Self { ids: Some(id..id + 1), ..Self::ALL }
    }

    pub(super) fn any(random: &mut StdRng) -> Self {
        let first_id = random.random_range(0..IDS / 2);
        let first_team = random.random_range(0..TEAMS);
        let teams = first_team..first_team + random.random_range(1..4);
        let dues = OpenRange::any(random);
        let reverse = random.random();

        let scan = Self { scans_index: true, reverse, ..Self::ALL };
        match random.random_range(0..7) {
            0 => return Self { teams: Some(teams), order: vec![Field::Team], ..scan },
            1 => {
                return Self {
                    dues: Some(dues),
                    without_none: random.random(),
                    order: vec![Field::Due],
                    ..scan
                };
            }
            _ => {}
        }

        let mut order = vec![Field::Score, Field::Team, Field::Due];
        order.shuffle(random);
        order.truncate(random.random_range(0..4));
        Self {
            ids: random.random_bool(0.3).then(|| first_id..first_id + random.random_range(1..IDS)),
            teams: random.random_bool(0.5).then_some(teams),
            dues: random.random_bool(0.3).then_some(dues),
            unwanted_score: random.random_bool(0.3).then(|| random.random_range(0..SCORES)),
            order,
            reverse,
            offset: random.random_range(0..5_usize).saturating_sub(2),
            ..Self::ALL
        }
    }
}
