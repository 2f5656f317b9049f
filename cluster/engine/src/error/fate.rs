//! The one classification of errors: how much of a failed operation was applied, and where a retry can help.
//!
//! `is_retryable`, `may_have_happened`, the client's choice of another node and the shards' choice of another shard
//! all derive from it. A conversion between errors MUST NOT lower [`Applied`].

use std::error::Error;
use std::fmt;

use tabularaft_store::IndexReadError;

use super::{JoinError, MembershipError, NotReady};
use crate::write::Rejection;

/// How much of a failed operation was applied. Each variant promises less than the one before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Applied {
    /// Nothing was applied, and nothing will be.
    No,
    /// Some steps were applied, and the other steps never will be.
    Partly,
    /// Any part may have been applied, or may still be.
    Unknown,
}

/// Where a retry is safe, and may succeed without a fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retry {
    /// The cause needs a fix, or a retry could apply a write twice.
    Nowhere,
    /// At another node: this node will fail again.
    Elsewhere,
    /// A little later: every node would fail now, as after a conflict.
    Later,
    /// At another node, or at this node a little later.
    Anywhere,
}

/// What has become of a failed operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fate {
    /// How much was applied.
    pub applied: Applied,
    /// Where a retry can help.
    pub retry: Retry,
}

/// An error that knows the fate of its operation.
pub trait Classified {
    /// What has become of the operation.
    fn fate(&self) -> Fate;
}

impl Fate {
    /// Not applied, and a retry fails in the same way.
    pub const REFUSED: Self = Self::not_applied(Retry::Nowhere);
    /// Perhaps applied, so a retry is not safe.
    pub const UNKNOWN: Self = Self { applied: Applied::Unknown, retry: Retry::Nowhere };

    /// Nothing was applied.
    pub const fn not_applied(retry: Retry) -> Self {
        Self { applied: Applied::No, retry }
    }

    #[doc(hidden)]
    pub fn later_if(may_pass: bool) -> Self {
        Self::not_applied(if may_pass { Retry::Later } else { Retry::Nowhere })
    }

    /// The fate of an operation whose earlier steps were applied. A retry would apply those steps twice.
    #[must_use]
    pub fn after_earlier_steps(self) -> Self {
        Self { applied: self.applied.max(Applied::Partly), retry: Retry::Nowhere }
    }

    /// Whether the caller should repeat the operation a little later.
    pub fn is_retryable(self) -> bool {
        matches!(self.retry, Retry::Later | Retry::Anywhere)
    }

    /// False is a promise: no part of the operation was applied, or will be.
    pub fn may_have_happened(self) -> bool {
        self.applied != Applied::No
    }

    /// Whether the request may be sent to another node or shard, and may succeed there.
    pub fn allows_failover(self) -> bool {
        !self.may_have_happened() && matches!(self.retry, Retry::Elsewhere | Retry::Anywhere)
    }

    /// The fate as the [`Error::source`] of an error of another crate. That is how `Error::Other` classifies
    /// a type that this crate cannot name.
    pub fn as_source(self) -> &'static (dyn Error + 'static) {
        match (self.applied, self.is_retryable()) {
            (Applied::No, false) => &Self { applied: Applied::No, retry: Retry::Nowhere },
            (Applied::No, true) => &Self { applied: Applied::No, retry: Retry::Later },
            (Applied::Partly, false) => &Self { applied: Applied::Partly, retry: Retry::Nowhere },
            (Applied::Partly, true) => &Self { applied: Applied::Partly, retry: Retry::Later },
            (Applied::Unknown, false) => &Self { applied: Applied::Unknown, retry: Retry::Nowhere },
            (Applied::Unknown, true) => &Self { applied: Applied::Unknown, retry: Retry::Later },
        }
    }
}

impl fmt::Display for Fate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.applied {
            Applied::No => "nothing was changed",
            Applied::Partly => "the change may be partly done",
            Applied::Unknown => "the change may have happened",
        })
    }
}

impl Error for Fate {}

impl Classified for Rejection {
    fn fate(&self) -> Fate {
        Fate::later_if(self.is_retryable())
    }
}

impl Classified for IndexReadError {
    fn fate(&self) -> Fate {
        // Each node builds its indexes for itself.
        Fate::not_applied(if self.is_retryable() { Retry::Anywhere } else { Retry::Nowhere })
    }
}

impl Classified for JoinError {
    fn fate(&self) -> Fate {
        Fate::later_if(self.is_retryable())
    }
}

impl Classified for MembershipError {
    fn fate(&self) -> Fate {
        match self {
            // Asking for the same members again is harmless.
            Self::NotDone(_) => Fate { applied: Applied::Unknown, retry: Retry::Later },
            other => Fate::later_if(matches!(other, Self::Busy | Self::NotSafeToStop(_))),
        }
    }
}

impl Classified for NotReady {
    fn fate(&self) -> Fate {
        Fate::not_applied(Retry::Later)
    }
}
