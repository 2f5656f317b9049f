//! The copy modes that nodes should have, according to the requested changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tabularaft::CopyMode;

use super::network::Host;

/// The last mode of each copy that was changed, as far as it is certain.
#[derive(Clone, Default)]
pub(super) struct CopyModes(Arc<Mutex<Modes>>);

#[derive(Default)]
struct Modes {
    wanted: BTreeMap<(Host, &'static str), Wanted>,
    /// Nodes that may have lost their membership, and with it the modes that were set for them.
    gone: BTreeSet<Host>,
}

#[derive(Default)]
struct Wanted {
    /// Changes that are pending or have failed: each may still take effect.
    open: usize,
    /// Some of them overlapped: the order of their answers does not show which was applied last.
    overlapped: bool,
    mode: Option<CopyMode>,
}

impl CopyModes {
    fn modes(&self) -> MutexGuard<'_, Modes> {
        self.0.lock()
    }

    /// Notes that a change is requested.
    pub(super) fn begin(&self, host: Host, table: &'static str) {
        let mut modes = self.modes();
        let wanted = modes.wanted.entry((host, table)).or_default();
        wanted.overlapped = wanted.open > 0;
        wanted.open += 1;
    }

    /// Notes that the change succeeded.
    pub(super) fn end(&self, host: Host, table: &'static str, mode: CopyMode) {
        if let Some(wanted) = self.modes().wanted.get_mut(&(host, table)) {
            wanted.open -= 1;
            wanted.mode = (wanted.open == 0 && !wanted.overlapped).then_some(mode);
        }
    }

    /// Notes that the node is asked to leave, or removed.
    pub(super) fn forget(&self, host: Host) {
        self.modes().gone.insert(host);
    }

    /// The modes that are certain.
    pub(super) fn known(&self) -> Vec<(Host, &'static str, CopyMode)> {
        let modes = self.modes();
        let certain =
            modes.wanted.iter().filter(|((host, _), wanted)| wanted.open == 0 && !modes.gone.contains(host));
        certain.filter_map(|((host, table), wanted)| Some((*host, *table, wanted.mode?))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_changes_that_overlap_no_mode_is_certain() {
        let modes = CopyModes::default();
        modes.begin(2, "word");
        modes.begin(2, "word");
        modes.end(2, "word", CopyMode::DiscOnly);
        modes.end(2, "word", CopyMode::Disc);
        assert_eq!(modes.known(), []);

        modes.begin(2, "word");
        assert_eq!(modes.known(), []);
        modes.end(2, "word", CopyMode::Ram);
        assert_eq!(modes.known(), [(2, "word", CopyMode::Ram)]);

        modes.forget(2);
        assert_eq!(modes.known(), []);
    }
}
