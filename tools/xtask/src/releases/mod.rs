//! `cargo xtask compat` and `upgrade`: today's tree against the previous release, the last one in `releases.toml`.

mod build;
mod compat;
mod exceptions;
mod history;
pub(crate) mod list;
mod manual;
mod programs;
mod trials;

pub(crate) use build::published_crates;
pub(crate) use compat::run as compat;
pub(crate) use history::check_out;
pub(crate) use trials::upgrade;
