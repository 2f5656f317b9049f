//! The operator's command. Everything is in the library, so that other programs can embed it.

use std::process::ExitCode;

/// A write allocates and frees many small pieces of memory on different threads. With the allocator of glibc a
/// load takes a node 50 % more processor time.
#[cfg(unix)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    store_admin::main()
}
