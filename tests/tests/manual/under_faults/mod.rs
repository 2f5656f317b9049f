//! Programs of the guide do what their pages say when a node crashes, pauses or is stopped.
//!
//! The folder `programs` has each program, which its test includes.

mod owned_claim;
mod production_main;
mod reachable_ring;

use crate::blocks::blocks;

/// Needs axum, so no documentation test can compile it.
pub(crate) const PRODUCTION_MAIN: &str = include_str!("programs/production_main.rs");

#[test]
fn the_tested_programs_are_those_of_the_pages() {
    for (page, program) in [
        ("locks.md", include_str!("programs/owned_claim.rs")),
        ("member-events.md", include_str!("programs/reachable_ring.rs")),
        ("web-service.md", PRODUCTION_MAIN),
    ] {
        let is_printed = blocks(&format!("docs/guide/{page}")).iter().any(|block| block.text == program);
        assert!(is_printed, "{page} differs from its program in the folder `programs`:\n{program}");
    }
}
