//! The command `broker`.

use std::process::ExitCode;

/// A message is allocated on one thread and freed on another, which the allocator of glibc does slowly.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    tabularaft_broker::main()
}
