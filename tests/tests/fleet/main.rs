//! Real `store-admin` processes that find each other, watch each other, move and restart.
//!
//! No test here limits a time; `cargo xtask form` does.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod commands;
mod forming;
mod networks;
mod settings;
mod trials;

/// Short pauses of the discovery, for tests that count its attempts or need several.
const QUICK: &str = "[discovery]\nretry_ms = 100\nretry_max_ms = 400\nrefresh_ms = 1000\n";

/// Any run of white space in `text` counts as one space. With `--nocapture` the text is shown as an operator sees it.
#[track_caller]
fn assert_says(text: &str, parts: &[&str]) {
    println!("{text}");
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(words.contains(part), "{part:?} is not in {text}");
    }
}
