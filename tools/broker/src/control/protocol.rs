//! The calls of `broker ctl`. Those that end in `_here` are the part of one broker.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::listing::{Listing, Query};
use crate::mqtt::message::Message;
use crate::trace::{Captured, Selector};

pub(crate) const CONTROL: &str = "mqtt_control";

tabularaft::interface! {
    pub(crate) struct Control, version 2 {
        REPORT: fn report(()) -> Result<Answers<Report>, String>;
        REPORT_HERE: fn report_here(()) -> Result<Report, String>;
        LIST: fn list(Query) -> Result<Listing, String>;
        LIST_HERE: fn list_here(Query) -> Result<Listing, String>;
        RETAINED: fn retained(String) -> Result<Message, String>;
        /// Answers when all brokers that can be reached have the change.
        CHANGE: fn change(Change) -> Result<Unanswered, String>;
        /// Answers whether the client was connected.
        KICK: fn kick(String) -> Result<Answers<bool>, String>;
        KICK_HERE: fn kick_here(String) -> Result<bool, String>;
        /// Polls the trace with this id.
        TRACE: fn trace((u64, Selector)) -> Result<Answers<Captured>, String>;
        TRACE_HERE: fn trace_here((u64, Selector)) -> Result<Captured, String>;
    }
}

/// Why, by node.
pub(crate) type Unanswered = BTreeMap<String, String>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Answers<T> {
    /// The node that has asked the others.
    pub(crate) node: String,
    pub(crate) brokers: BTreeMap<String, T>,
    pub(crate) unanswered: Unanswered,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) state: State,
    pub(crate) version: String,
    pub(crate) traces: usize,
    pub(crate) figures: BTreeMap<String, u64>,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum State {
    Ready,
    Drained,
    Left,
    /// It stops, or joins another cluster.
    Stopping,
    NoQuorum,
    ServesLocally,
    /// It cannot read one of the broker's tables.
    LacksTable,
    /// The messages of another broker do not reach it.
    CutOff,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Change {
    /// Passwords leave `ctl` only as hashes.
    AddUser {
        name: String,
        hash: String,
    },
    SetPassword {
        name: String,
        hash: String,
    },
    /// Names and hashes, for one transaction.
    ImportUsers(Vec<(String, String)>),
    DeleteUser(String),
    Ban {
        subject: String,
        seconds: Option<u32>,
    },
    Unban(String),
    DeleteRetained(String),
    DiscardSession(String),
}
