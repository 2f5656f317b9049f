//! The code blocks of a page.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

/// Begins a command that only the page's test needs. Readers do not see the comment.
const TEST_ONLY: &str = "<!-- test: ";

pub(crate) struct Block {
    /// The text after the three backticks.
    pub(crate) kind: String,
    pub(crate) text: String,
    /// The last line of prose between the former block and this block. Empty if there is none.
    pub(crate) last_line_above: String,
}

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// The blocks of the page at this path from the root. A line `<!-- test: COMMAND -->` counts as a block of the kind `sh`.
pub(crate) fn blocks(page: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut open: Option<Block> = None;
    let mut last_line_above = String::new();
    for (number, line) in (1..).zip(fs::read_to_string(root().join(page)).unwrap().lines()) {
        let fence = line.trim_start().strip_prefix("```");
        match (&mut open, fence) {
            (None, Some(kind)) => {
                let last_line_above = std::mem::take(&mut last_line_above);
                open = Some(Block { kind: kind.to_owned(), text: String::new(), last_line_above });
            }
            (Some(_), Some(rest)) => {
                assert_eq!(rest, "", "{page}:{number}: a block ends with backticks alone");
                blocks.extend(open.take());
            }
            (Some(block), None) => writeln!(block.text, "{line}").unwrap(),
            (None, None) if line.starts_with(TEST_ONLY) => {
                let command = line.strip_prefix(TEST_ONLY).and_then(|rest| rest.strip_suffix(" -->"));
                let command = command.unwrap_or_else(|| panic!("{page}:{number}: the comment has no end"));
                let text = format!("{command}\n");
                blocks.push(Block { kind: "sh".to_owned(), text, last_line_above: String::new() });
            }
            (None, None) => {
                let hidden = ["    ", "\t", "~~~", "$ ", "<pre"].iter().any(|start| line.starts_with(start));
                assert!(!hidden, "{page}:{number}: what is run stands between three backticks: {line}");
                if !line.is_empty() {
                    line.clone_into(&mut last_line_above);
                }
            }
        }
    }
    assert!(open.is_none(), "{page}: the last block has no end");
    blocks
}
