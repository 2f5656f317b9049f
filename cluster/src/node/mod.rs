//! A node: the parts that outlive the incarnations of its data.

pub(crate) mod advertise;
mod background;
mod ballast;
pub(crate) mod boot_tables;
pub(crate) mod builder;
pub(crate) mod config;
pub(crate) mod coordination;
pub(crate) mod handle;
mod incarnation;
pub(crate) mod lifecycle;
mod listen;
pub(crate) mod not_member;
pub(crate) mod readiness;
pub(crate) mod reason;
pub(crate) mod restart;
pub(crate) mod shared;
pub(crate) mod storage;
#[cfg(any(test, feature = "test-hooks"))]
pub(crate) mod testing;
