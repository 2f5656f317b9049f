//! The settings of scheduled backups.

use std::time::Duration;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::place::Place;
use crate::admin::backup::BackupFailure;

const EVERY_MIN: Duration = Duration::from_secs(1);
const EVERY_MAX: Duration = Duration::from_secs(366 * 86_400);

/// What [`Node::schedule_backups`](crate::Node::schedule_backups) does. In a settings file it is the table `[backup]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct BackupSchedule {
    /// A folder, or `s3://BUCKET/PREFIX`.
    pub to: String,
    /// A backup is due at each multiple of this since 1970. From 1 s to 366 days; default 1 h. In a file it is text, such as `"6h"`.
    #[serde(default = "hourly", serialize_with = "to_text", deserialize_with = "from_text")]
    pub every: Duration,
    /// How many of this cluster's newest verified backups are kept. Default 24.
    #[serde(default = "for_a_day")]
    pub keep: u32,
    /// Without credentials in the variables `AWS_*`, those of the machine or the pod are asked for. Default false.
    #[serde(default)]
    pub instance_credentials: bool,
    /// The last backup of each of this many days is kept too. Days are in UTC, and only days with a backup count. Default 0.
    #[serde(default)]
    pub keep_daily: u32,
    /// The last backup of each of this many weeks is kept too. A week begins on Monday. Default 0.
    #[serde(default)]
    pub keep_weekly: u32,
    /// At most this many older backups are kept because a table became empty after them. Default 10.
    #[serde(default = "emptied_max")]
    pub keep_emptied: u32,
    /// A new node never forms a cluster by itself while the location has backups of this cluster's name, or cannot be listed. With
    /// this setting, the node also waits while the folder is missing, as one that is not mounted yet. For a first deployment, create
    /// the folder empty then. Default false.
    #[serde(default)]
    pub guard_forming: bool,
}

const fn hourly() -> Duration {
    Duration::from_secs(3_600)
}

const fn for_a_day() -> u32 {
    24
}

const fn emptied_max() -> u32 {
    10
}

fn to_text<S: Serializer>(every: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&humantime::format_duration(*every))
}

fn from_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    // `M` would be months.
    let every = String::deserialize(deserializer)
        .ok()
        .filter(|text| !text.contains('M'))
        .and_then(|text| humantime::parse_duration(&text).ok());
    every.ok_or_else(|| {
        D::Error::custom(r#"write `every` as text with a unit, such as "30min", "6h" or "1day""#)
    })
}

impl BackupSchedule {
    /// Hourly backups to this location, of which 24 are kept.
    pub fn new(to: impl Into<String>) -> Self {
        Self {
            to: to.into(),
            every: hourly(),
            keep: for_a_day(),
            instance_credentials: false,
            keep_daily: 0,
            keep_weekly: 0,
            keep_emptied: emptied_max(),
            guard_forming: false,
        }
    }

    /// Checks the values, but not the credentials.
    ///
    /// # Errors
    /// [`BackupFailure::Setting`] names the value and its range.
    pub fn validate(&self) -> Result<(), BackupFailure> {
        if !(EVERY_MIN..=EVERY_MAX).contains(&self.every) {
            let every = humantime::format_duration(self.every);
            return Err(BackupFailure::Setting(format!(
                "backup.every is {every}, it must be from 1s to 366days"
            )));
        }
        if self.keep == 0 {
            return Err(BackupFailure::Setting("backup.keep is 0, it must be at least 1".to_owned()));
        }
        Place::parse(&self.to).map(drop)
    }
}
