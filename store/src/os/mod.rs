//! What the store uses of the operating system: files, threads, and small files made of them.
//!
//! The traits let tests and the simulation put their own disk and threads here.

#[doc(hidden)]
pub mod activity;
pub(crate) mod atomic_file;
pub(crate) mod checksummed;
#[doc(hidden)]
pub mod directory_sync;
pub(crate) mod drop_thread;
#[cfg(feature = "test-hooks")]
pub mod faulty_disk;
#[doc(hidden)]
pub mod file_watch;
pub mod files;
pub(crate) mod overlay;
pub(crate) mod ownership;
pub(crate) mod page_cache;
#[doc(hidden)]
pub mod system;
pub mod threads;
