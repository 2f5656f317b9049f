//! What builds before release 0.1.0 offered and that release lacked. New programs do not use it.
//!
//! `docs/reference/compatibility.md` lists what no alias can restore.

mod admin_client;

use tabularaft_store::Recovery;

use crate::admin::operation_status::OperationStatus;
use crate::admin::watch_request::WatchCursor;
use crate::error::MembershipError;
use crate::membership::LocalData;
use crate::node::reason::Reason;
use crate::recover::{DamagedNode, Plan, RecoverError, RetiredData, Survivor};

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `MembershipError`")]
pub type LeaveError = MembershipError;

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `Progress`")]
pub type IndexProgress = crate::progress::Progress;

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `RetiredData`")]
pub type Aside = RetiredData;

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `tabularaft::LocalData`")]
pub type OnLocalData = LocalData;

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `OperationStatus`")]
pub type Progress = OperationStatus;

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `WatchCursor`")]
pub type WatchPlace = WatchCursor;

impl Reason {
    #[doc(hidden)]
    #[deprecated(since = "0.1.0", note = "use `Rejoin`")]
    #[expect(non_upper_case_globals, reason = "it stands for a variant")]
    pub const Heal: Self = Self::Rejoin;
}

impl Survivor {
    #[doc(hidden)]
    #[deprecated(since = "0.1.0", note = "use `recover`")]
    pub fn go_on(self, plan: &Plan) -> Result<Recovery, RecoverError> {
        self.recover(plan)
    }
}

impl DamagedNode {
    #[doc(hidden)]
    #[deprecated(since = "0.1.0", note = "use `retire`")]
    pub fn put_aside(self) -> Result<RetiredData, RecoverError> {
        self.retire()
    }
}

impl RetiredData {
    #[doc(hidden)]
    #[deprecated(since = "0.1.0", note = "use `restore`")]
    pub fn bring_back(self) -> Result<(), RecoverError> {
        self.restore()
    }
}
