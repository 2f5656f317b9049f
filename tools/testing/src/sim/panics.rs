//! Counts the panics on the thread of a simulation.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;

/// Why a run fails after a panic.
pub const PANICKED: &str = "something panicked; see the output";

thread_local! {
    pub static PANICS: Cell<u64> = const { Cell::new(0) };
}

/// A panic in a task of a node would otherwise go unseen.
pub fn note_panics() {
    static NOTED: Once = Once::new();
    NOTED.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            PANICS.set(PANICS.get() + 1);
            before(panic);
        }));
    });
}

/// Fails if a task panics during the run.
pub fn without_panic<T>(run: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    note_panics();
    let (before, outcome) = (PANICS.get(), run());
    if PANICS.get() == before { outcome } else { Err("a task has panicked".to_owned()) }
}

/// The store's threads and the checks run outside of any task, so their panic would end the search for seeds.
pub fn unless_it_panics(run: impl FnOnce() -> Result<(), String>) -> Result<(), String> {
    catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|_| Err(PANICKED.to_owned()))
}
