//! What the status tells the operator: warnings with codes, notes on members, and the next step.
//!
//! ```text
//! the members' answers -> roll_call: facts -> rules::advising: steps -> wording: texts and commands
//! ```

pub(super) mod member_report;
pub(super) mod member_status;
pub(super) mod roll_call;
mod stuck_members;
pub(super) mod warnings;
pub(super) mod wording;
