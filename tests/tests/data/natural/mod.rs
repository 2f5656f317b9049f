//! A program that is written the natural way is right, or is refused.

mod captured_handles;
mod conditions;
mod declarations;
mod owners;
mod refusals;
mod struct_changes;
