//! `cargo xtask compat` and `upgrade`: today's tree against the releases that `releases.toml` lists.

mod api;
mod api_list;
mod build;
mod compat;
mod history;
pub(crate) mod list;
mod programs;
mod signature;
mod trials;

pub(crate) use build::published_crates;
pub(crate) use compat::run as compat;
pub(crate) use history::check_out;
pub(crate) use trials::upgrade;
