//! `cargo xtask book`: the documentation as a searchable book, with all its links checked.

mod build;
mod links;

pub(crate) use build::run;
pub(crate) use links::check_api_guide;
