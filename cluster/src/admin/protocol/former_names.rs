//! Names of the builds before release 0.1.0. `docs/reference/migrating-from-bfaa1c0.md` lists what no alias can restore.

use super::operation_status::OperationStatus;
use super::watch_request::WatchCursor;
use crate::membership::changes::LocalData;

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `tabularaft::LocalData`")]
pub type OnLocalData = LocalData;

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `OperationStatus`")]
pub type Progress = OperationStatus;

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `WatchCursor`")]
pub type WatchPlace = WatchCursor;
