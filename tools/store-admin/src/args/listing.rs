//! The flags that `services list`, `needs`, `locks list` and `singletons list` share.

use clap::{Args, value_parser};
use tabularaft::admin::protocol::{LISTING_ITEMS_MAX, NameFilter};

use super::JsonFlag;

/// Which names are listed.
#[derive(Debug, Args)]
pub(crate) struct ListingArgs {
    /// List only names that begin with this prefix
    #[arg(long)]
    prefix: Option<String>,
    /// List only names after this name, for pagination.
    ///
    /// A listing that stops at --limit prints the name to give here (`more_after` in JSON).
    #[arg(long, value_name = "NAME")]
    after: Option<String>,
    /// Stop after this many entries, at most 10000.
    ///
    /// The entries of one name are never split between two pages.
    #[arg(long, value_name = "N", default_value_t = 1_000)]
    #[arg(value_parser = value_parser!(u32).range(1..=i64::from(LISTING_ITEMS_MAX)))]
    limit: u32,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

impl ListingArgs {
    pub(crate) fn filter(&self) -> NameFilter {
        NameFilter {
            prefix: self.prefix.clone().unwrap_or_default(),
            after: self.after.clone(),
            limit: self.limit,
        }
    }
}
