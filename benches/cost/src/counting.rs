//! The period in which allocations and instructions are counted.

use std::alloc::System;
use std::hint::black_box;

use compare_lines::Line;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// callgrind finds `begin` and `end` by their names: it resets its counts at the first, and writes them at the second.
pub(crate) struct Counting(Region<'static, System>);

impl Counting {
    #[inline(never)]
    pub(crate) fn begin() -> Self {
        black_box(Self(Region::new(ALLOCATOR)))
    }

    /// A reallocation counts as an allocation of the bytes that it adds.
    #[inline(never)]
    pub(crate) fn end(self) -> Line {
        let change = self.0.change();
        let allocations = change.allocations + change.reallocations;
        Line::new("counted").with("allocations", allocations).with("bytes", change.bytes_allocated)
    }
}
