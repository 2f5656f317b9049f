//! The tokio runtime that serves the timers and the blocking work of a call, whichever executor polls it.
//!
//! tokio cannot tell whether a runtime has timers, so only those on which a node runs or was started are trusted. For all other
//! callers there is a spare runtime on a thread that ends when it is not used. A node's own would not do: it ends with the node,
//! and polling one of its timers then panics.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle, Id};

use crate::base::runtime;

/// How often the spare runtime checks whether it is still used.
const LINGER: Duration = Duration::from_millis(500);

static TRUSTED: Mutex<Vec<Id>> = Mutex::new(Vec::new());
static SPARE: Mutex<Option<Arc<Handle>>> = Mutex::new(None);

thread_local! {
    /// Spares each call the lock of `TRUSTED`.
    static LAST_TRUSTED: Cell<Option<Id>> = const { Cell::new(None) };
}

/// The current runtime, or the spare one, which runs for as long as this value or one of its tasks lives.
#[derive(Clone)]
pub struct Host(Option<Arc<Handle>>);

impl Host {
    /// For tasks and blocking work, which each tokio runtime can run, and for the sockets of a client.
    pub fn for_tasks() -> Self {
        Self(Handle::try_current().is_err().then(spare))
    }

    /// For timers and signals.
    pub fn for_timers() -> Self {
        let is_served = Handle::try_current().is_ok_and(|current| has_timers(current.id()));
        Self((!is_served).then(spare))
    }

    /// What `create` starts belongs to this runtime.
    pub fn enter<T>(&self, create: impl FnOnce() -> T) -> T {
        let _entered = self.0.as_deref().map(Handle::enter);
        create()
    }
}

/// While this lives, the runtime serves the timers of its own callers.
#[derive(Debug)]
pub(crate) struct Trust(Id);

impl Trust {
    pub(crate) fn new(runtime: &Handle) -> Self {
        TRUSTED.lock().push(runtime.id());
        Self(runtime.id())
    }
}

impl Drop for Trust {
    fn drop(&mut self) {
        let mut trusted = TRUSTED.lock();
        if let Some(place) = trusted.iter().position(|id| *id == self.0) {
            trusted.swap_remove(place);
        }
    }
}

fn has_timers(current: Id) -> bool {
    let is_trusted =
        LAST_TRUSTED.get() == Some(current) || TRUSTED.lock().contains(&current) || runtime::is_paused();
    if is_trusted {
        LAST_TRUSTED.set(Some(current));
    }
    is_trusted
}

fn spare() -> Arc<Handle> {
    let start = || {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = Arc::new(runtime.handle().clone());
        let thread = std::thread::Builder::new().name("tabularaft-timers".to_owned());
        thread.spawn(move || runtime.block_on(until_unused())).map(|_| handle)
    };
    Arc::clone(SPARE.lock().get_or_insert_with(|| start().expect("the process may start one more thread")))
}

async fn until_unused() {
    // The holders first: one may spawn a task just before it lets go.
    let is_unused =
        |spare: &mut Arc<Handle>| Arc::strong_count(spare) == 1 && spare.metrics().num_alive_tasks() == 0;
    loop {
        tokio::time::sleep(LINGER).await;
        if SPARE.lock().take_if(is_unused).is_some() {
            return;
        }
    }
}
