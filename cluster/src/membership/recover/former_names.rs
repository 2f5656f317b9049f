//! Names of the builds before release 0.1.0. `docs/reference/migrating-from-bfaa1c0.md` lists what no alias can restore.

use tabularaft_store::Recovery;

use crate::membership::recover::{DamagedNode, Plan, RecoverError, RetiredData, Survivor};

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `RetiredData`")]
pub type Aside = RetiredData;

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
