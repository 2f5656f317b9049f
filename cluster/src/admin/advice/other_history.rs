//! The peer that has proved another history to a node on old files.

/// The node's old files may know neither the peer nor its cluster. Only the stored reason of the stop outlasts a restart.
pub(super) struct OtherHistory {
    pub(super) address: String,
}

impl OtherHistory {
    /// Persistent: the reason has the command `cluster join ADDRESS`, since release 0.1.5.
    pub(super) fn named_in(reason: &str) -> Option<Self> {
        let (_, command) = reason.split_once(" cluster join ")?;
        Some(Self { address: command.split(' ').next()?.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_that_release_0_1_5_has_stored_names_the_peer() {
        let reason = "stopped for its old files: n1@host (log index 9) has another history than n2@host at [::1]:7102 (log \
                      index 40), and may have acknowledged writes on these files. To keep the history of n2@host, run \
                      `store-admin --node [::1]:7101 cluster join [::1]:7102 --on-local-data export`; if that side";
        assert_eq!(OtherHistory::named_in(reason).unwrap().address, "[::1]:7102");
    }
}
