//! What a run of `measure large` is asked for, and the commands that its parts send to the nodes.

use std::path::PathBuf;

use compare_lines::Line;

/// What is measured, and on how large a table.
#[derive(Debug, clap::Args)]
pub struct Large {
    pub(super) part: Part,
    /// Records of the table [default: 20,000,000 for life-cycle, else 2,000,000]
    #[arg(long, value_parser = clap::value_parser!(u64).range(10_000..))]
    records: Option<u64>,
    /// Keep the indexes in memory, for comparison; no limit is checked then
    #[arg(long)]
    pub(super) indexes_in_memory: bool,
    /// In the part `stalls`, fail if a write takes longer; the default suits a fast machine
    #[arg(long, default_value_t = 250, value_name = "MS")]
    pub(super) write_ms_max: u32,
    /// Where the nodes keep their data; it should be on a real disk, with 750 bytes free for each record
    #[arg(long, default_value_os_t = std::env::temp_dir())]
    pub(super) dir: PathBuf,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Part {
    /// The memory and the reads of a start, after a clean stop and after a kill, with a tenth of the records and with all
    Start,
    /// Load, index build, restart, copy under writes, transformation, backup and restore
    LifeCycle,
    /// The longest write to another table during each operation on the whole table
    Stalls,
}

impl Large {
    pub(super) fn records(&self) -> u64 {
        self.records.unwrap_or(if self.part == Part::LifeCycle { 20_000_000 } else { 2_000_000 })
    }

    /// The command that creates and fills the table, without indexes.
    pub(super) fn load(&self, records: u64) -> Line {
        on_orders("load").with("records", records).with("stored", !self.indexes_in_memory)
    }
}

pub(super) fn on_orders(operation: &str) -> Line {
    Line::new("orders").with("do", operation)
}

/// The commands that build both indexes.
pub(super) fn add_indexes() -> [Line; 2] {
    ["email", "at"].map(|field| on_orders("add-index").with("field", field))
}

/// The command that returns after the first answers through both indexes.
pub(super) fn look_up(records: u64) -> Line {
    on_orders("look-up").with("records", records)
}
