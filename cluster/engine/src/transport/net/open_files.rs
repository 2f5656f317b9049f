//! The part of the process's open files that clients may use.
//!
//! The system gives each new socket the lowest free descriptor. So if no client keeps a descriptor of the highest
//! numbers, these remain for members, operators and the store's files, whatever else the process has opened.

/// The reserve is a quarter of the limit, and at most this many descriptors.
const RESERVE_MAX: u64 = 4_096;

/// Where the descriptor of an accepted socket lies within the process's limit on open files.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenFiles {
    pub(crate) descriptor: u64,
    pub(crate) limit: u64,
}

impl OpenFiles {
    /// For a simulated socket, and for a system without such a limit.
    pub(crate) const UNLIMITED: Self = Self { descriptor: 0, limit: u64::MAX };

    /// Whether the socket takes a descriptor that no client may keep.
    pub(crate) fn is_in_reserve(self) -> bool {
        self.descriptor >= self.limit - (self.limit / 4).min(RESERVE_MAX)
    }

    /// How many sockets of one kind may lie in the reserve. There are three kinds, which leave at least a quarter of the
    /// reserve to members and files.
    pub(crate) fn share_of_reserve(self, wanted: usize) -> usize {
        let share = (self.limit / 4).min(RESERVE_MAX) / 4;
        wanted.min(share as usize).max(1)
    }
}
