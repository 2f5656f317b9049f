//! Records from and to JSON text, value by value. A tree of JSON values can take a hundred times the size of its text, so a
//! node that converts for its clients builds one only for a field of the type `json` or a tagged enum.

mod integers;
mod patch;
mod read;
mod split;
#[cfg(test)]
mod tests;
mod write;

pub use integers::Integers;
pub use split::{JsonFault, checked_text, each_item, each_member};
