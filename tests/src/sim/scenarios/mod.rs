//! Tests that each put a simulated cluster through one chosen sequence of faults.

pub(crate) mod basics;
pub(crate) mod copied_data;
pub(crate) mod cut_changes;
pub(crate) mod deaths_in_changes;
pub(crate) mod dropped_calls;
pub(crate) mod elections;
pub(crate) mod fairness;
pub(crate) mod founding;
pub(crate) mod health;
pub(crate) mod last_copies;
pub(crate) mod local_tables;
pub(crate) mod log_lines;
mod log_purge;
mod long_copies;
mod many_learners;
mod member_rules;
mod missing_files;
pub(crate) mod narrow_links;
pub(crate) mod new_addresses;
mod new_tables;
pub(crate) mod paused_leader;
pub(crate) mod record_ends;
mod rescue_advice;
mod stalled_leaders;
mod time_to_live;
pub(crate) mod voters_lose_power;
