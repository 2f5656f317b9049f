//! What keeps a node from forming an empty cluster by itself where a backup should be restored.

use std::sync::{Arc, OnceLock};

use futures::future::BoxFuture;
use parking_lot::Mutex;

/// Fails with the reason and the [`WAYS_TO_FORM`] if no cluster may be formed automatically.
pub(crate) type FormingGuard = Arc<dyn Fn() -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

/// The two commands with which an operator ends the wait.
pub(crate) const WAYS_TO_FORM: &str = "if a node of the cluster still has its data, run `store-admin cluster join ADDRESS`; \
    otherwise `store-admin cluster form --from LOCATION` forms the cluster from a backup, and \
    `store-admin cluster form` forms an empty cluster";

/// A founding from a backup at this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FoundingRestore {
    Running,
    /// It has failed, or its process has ended. This node and its peers wait for an operator.
    Interrupted,
}

/// Why an attempt has left this node without a cluster.
#[derive(Clone)]
pub(crate) struct Wait {
    pub(super) why: String,
    /// Whether only an operator ends the wait. The reason then names the [`WAYS_TO_FORM`].
    pub(super) is_for_operator: bool,
}

impl From<String> for Wait {
    fn from(why: String) -> Self {
        Self { why, is_for_operator: false }
    }
}

#[derive(Default)]
pub(crate) struct Restraint {
    pub(crate) guard: OnceLock<FormingGuard>,
    restore: Mutex<Option<FoundingRestore>>,
}

impl Restraint {
    pub(crate) fn set_restore(&self, restore: Option<FoundingRestore>) {
        *self.restore.lock() = restore;
    }

    /// Why a founding from a backup leaves this node without a cluster for now.
    pub(crate) fn why_restoring(&self) -> Option<String> {
        Some(match (*self.restore.lock())? {
            FoundingRestore::Running => "it is restoring a backup".to_owned(),
            FoundingRestore::Interrupted => format!("its restore of a backup has not ended; {WAYS_TO_FORM}"),
        })
    }

    /// Fails with the reason if only an operator may let this node form a cluster.
    pub(crate) async fn check(&self) -> Result<(), Wait> {
        let allowed = match (self.why_restoring(), self.guard.get()) {
            (Some(why), _) => Err(why),
            (None, Some(guard)) => guard().await,
            (None, None) => Ok(()),
        };
        allowed.map_err(|why| Wait { why, is_for_operator: true })
    }
}
