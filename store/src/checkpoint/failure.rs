//! What has stopped a store from writing.

use std::fmt;
use std::sync::{Arc, OnceLock};

use crate::error::StoreError;

/// Called after each checkpoint, and once when an error has stopped the store from writing. It must not use the store.
pub type OnChange = Arc<dyn Fn() + Send + Sync>;

/// The first error after which a store cannot write any more. The store shares it with its database files: after
/// any failed read or write, nothing is committed until the file is opened again.
#[derive(Default)]
pub(crate) struct StoreFailure {
    first: OnceLock<Arc<StoreError>>,
    on_change: Option<OnChange>,
}

impl StoreFailure {
    /// Calls `on_change` at the first error.
    pub(crate) fn new(on_change: Option<OnChange>) -> Self {
        Self { first: OnceLock::new(), on_change }
    }

    pub(crate) fn get(&self) -> Option<&Arc<StoreError>> {
        self.first.get()
    }

    /// The first error, if it is damage. redb reports it only as a failed read, and later reads as refused.
    pub(crate) fn damage(&self) -> Option<StoreError> {
        let StoreError::Damaged { file, what, why } = self.get()?.as_ref() else { return None };
        Some(StoreError::Damaged { file: file.clone(), what: what.clone(), why: why.clone() })
    }

    /// Fails if there has been an error.
    pub(crate) fn check(&self) -> Result<(), StoreError> {
        self.get().map_or(Ok(()), |cause| Err(StoreError::Poisoned { cause: Arc::clone(cause) }))
    }

    /// Keeps the first error only: later ones are consequences of it.
    pub(crate) fn note(&self, error: StoreError) {
        if self.first.set(Arc::new(error)).is_ok()
            && let Some(notify) = &self.on_change
        {
            notify();
        }
    }
}

impl fmt::Debug for StoreFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("StoreFailure").field(&self.first).finish()
    }
}
