//! A mutex that ignores poisoning.

use std::sync::{MutexGuard, PoisonError};

/// No code of this crate panics half-way through a change under a lock, so the value is consistent even if a
/// holder has panicked.
#[derive(Debug, Default)]
pub(crate) struct Mutex<T>(std::sync::Mutex<T>);

impl<T> Mutex<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(std::sync::Mutex::new(value))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
