//! The comparison as the compact tables of `benches/RESULTS.md`: each figure once, with its ratio.

use crate::compare::{SceneResult, WorkloadResult};
use crate::figures::{Outcome, figure, median_ratio, summary_ratio};
use crate::peers::Peer;
use crate::workload::{Contender, Group};

/// One table, with the scenes of some groups.
struct Section {
    title: &'static str,
    groups: &'static [Group],
    /// The method, and how to read the table.
    note: &'static str,
    columns: Columns,
}

#[derive(Clone, Copy)]
enum Columns {
    /// One for Tabularaft, and one for each peer.
    Stores,
    /// One for each way to keep a table. A cell has Tabularaft's figure, then Mnesia's.
    CopyModes,
}

const SECTIONS: [Section; 5] = [
    Section {
        title: "Reads and bags, one node, ram",
        groups: &[Group::Reads],
        note: "Rates are records per second. Tabularaft reads one consistent view. Mnesia's dirty functions and hiqlite's cache do not.\n\
               The rows with 16 callers, the index and the bag have a tenth of the records.",
        columns: Columns::Stores,
    },
    Section {
        title: "Writes, three nodes",
        groups: &[Group::Writes, Group::Clients],
        note: "One caller shows the median latency, and several show operations per second. An update reads and changes one of 100 keys:\n\
               with `get_for_update` in Tabularaft, compare-and-swap in etcd and SQL in hiqlite. Mnesia uses transactions, with `sync_log`\n\
               in the synced rows. hiqlite's ram writes go to its cache, whose log is in memory in the diskless rows.",
        columns: Columns::Stores,
    },
    Section {
        title: "The slowest writes while checkpoints run, three nodes",
        groups: &[Group::Checkpoints],
        note: "Synced writes to a disc table begin on a fixed schedule, for at least 10 s a round. A latency counts from the scheduled time,\n\
               so it includes the wait behind a stall, and a timer's delay of about 1 ms. Every node checkpoints after about 1,000 writes:\n\
               Tabularaft by `checkpoint_bytes`, Mnesia by its default dumps of the log, and etcd by `--snapshot-count`, beside the commits of\n\
               its backend every 100 ms. Mnesia's second figure has a `dc_dump_limit` with which every other dump rewrites the table's file.\n\
               By default, that happens once the changes have a quarter of the table's size. A round fails unless every node makes two\n\
               checkpoints and 95 % of the writes end within the round.",
        columns: Columns::Stores,
    },
    Section {
        title: "Transactions per second",
        groups: &[Group::Tpcb, Group::Telecom],
        note: "These are Mnesia's TPC-B, with `get_for_update`, and its telecom benchmark (T1 to T5). Each cell has Tabularaft's rate, then\n\
               Mnesia's, with `sync_log` in the synced column.",
        columns: Columns::CopyModes,
    },
    Section {
        title: "A large table",
        groups: &[Group::Load],
        note: "Each cell has Tabularaft's figure, then Mnesia's. Memory is that of the process, with its caches.",
        columns: Columns::CopyModes,
    },
];

/// The peers' columns.
const PEER_COLUMNS: [(&str, &[Peer]); 3] = [
    ("Mnesia", &[Peer::Mnesia]),
    ("etcd", &[Peer::Etcd]),
    ("hiqlite", &[Peer::Hiqlite, Peer::HiqliteInMemory]),
];
/// All columns, in the order in which a table has them.
const COLUMNS: [&str; 8] =
    ["Tabularaft", "Mnesia", "etcd", "hiqlite", "ram", "disc", "disc, written", "disc, synced"];

/// A contender with what came of it.
type Entrant = (Contender, Outcome);

/// The tables of the sections that were measured.
pub fn page(scenes: &[SceneResult]) -> String {
    let mut page = String::new();
    for section in &SECTIONS {
        let mut grid = Grid::default();
        for scene in scenes.iter().filter(|scene| section.groups.contains(&scene.group)) {
            for result in &scene.workloads {
                let mut cells = WorkloadCells { scene, result, shown: Vec::new() };
                cells.add_to(&mut grid, section.columns);
            }
        }
        if !grid.rows.is_empty() {
            page += &format!("### {}\n\n{}\n\n{}\n", section.title, section.note, grid.markdown());
        }
    }
    page
}

/// Makes the cells of one workload.
struct WorkloadCells<'a> {
    scene: &'a SceneResult,
    result: &'a WorkloadResult,
    /// The peers whose figure stands in a cell already. Further cells have only their ratio.
    shown: Vec<&'a Contender>,
}

impl<'a> WorkloadCells<'a> {
    fn add_to(&mut self, grid: &mut Grid, columns: Columns) {
        let result = self.result;
        for own in result.outcomes.iter().filter(|(contender, _)| contender.has_summary_row()) {
            let label = self.label(&own.0);
            let own_figure = self.own_figure(own);
            match columns {
                Columns::Stores => {
                    for (column, peers) in PEER_COLUMNS {
                        grid.set(&label, column, self.peer_figures(own, peers));
                    }
                    grid.set(&label, "Tabularaft", own_figure);
                }
                Columns::CopyModes => {
                    let mnesia = self.peer_figures(own, &[Peer::Mnesia]);
                    let separator = if mnesia.is_empty() || mnesia.starts_with('(') { " " } else { ", " };
                    grid.set(&label, self.copy_mode(&own.0), format!("{own_figure}{separator}{mnesia}"));
                }
            }
        }
    }

    fn label(&self, own: &Contender) -> RowLabel {
        let prefix = match self.scene.group {
            Group::Writes => self.copy_mode(own),
            Group::Tpcb | Group::Telecom => self.scene.subject,
            Group::Clients => "a client",
            Group::Reads | Group::Checkpoints | Group::Load => "",
        };
        let title = &self.result.workload.title;
        let workload = if prefix.is_empty() { title.clone() } else { format!("{prefix}: {title}") };

        // The first contender's way is that of the workload, which the section's note describes.
        let is_first_way = self.result.outcomes.first().is_some_and(|(first, _)| first.remark == own.remark);
        RowLabel { workload, variant: if is_first_way { "" } else { own.remark } }
    }

    fn copy_mode(&self, own: &Contender) -> &'static str {
        match (self.scene.copy, self.scene.group) {
            ("ram", _) | (_, Group::Load) => self.scene.copy,
            _ if own.promise.is_synced() => "disc, synced",
            _ => "disc, written",
        }
    }

    /// With the ratio to the other build in brackets.
    fn own_figure(&self, (own, outcome): &Entrant) -> String {
        let measure = self.result.workload.measure;
        let twin = self.result.outcomes.iter().find(|(other, _)| *other == own.on_other_build());
        match twin {
            Some((_, other)) => {
                format!("{} [{}]", figure(outcome, measure), median_ratio(outcome, other, measure))
            }
            None => figure(outcome, measure),
        }
    }

    fn peer_figures(&mut self, (own, own_outcome): &Entrant, peers: &[Peer]) -> String {
        let measure = self.result.workload.measure;
        let rivals = self.rivals(own, peers);
        let mut figures = Vec::new();
        for (rival, outcome) in rivals.iter().copied() {
            let ratio = summary_ratio(own_outcome, outcome, measure);
            if self.shown.contains(&rival) {
                figures.push(format!("({ratio})"));
                continue;
            }

            self.shown.push(rival);
            let remark = if rivals.len() > 1 || self.scene.group == Group::Reads {
                rival.remark
            } else if own.promise.is_synced() && !rival.promise.is_synced() {
                "unsynced"
            } else {
                ""
            };
            figures.push(format!("{remark} {} ({ratio})", figure(outcome, measure)).trim_start().to_owned());
        }
        figures.join(", ")
    }

    /// The contenders of these peers whose promise comes closest to ours. One that syncs never stands against one of
    /// ours that does not.
    fn rivals(&self, own: &Contender, peers: &[Peer]) -> Vec<&'a Entrant> {
        let distance = |rival: &Contender| {
            (rival.promise.is_synced() != own.promise.is_synced(), rival.promise != own.promise)
        };
        let mut rivals: Vec<_> = self.result.outcomes.iter().collect();
        rivals.retain(|(rival, _)| peers.contains(&rival.peer));
        rivals.retain(|(rival, _)| own.promise.is_synced() || !rival.promise.is_synced());
        let closest = rivals.iter().map(|(rival, _)| distance(rival)).min();
        rivals.retain(|(rival, _)| Some(distance(rival)) == closest);
        rivals
    }
}

#[derive(Clone, PartialEq)]
struct RowLabel {
    workload: String,
    /// Another way of Tabularaft to run the workload of the row above; empty otherwise.
    variant: &'static str,
}

/// Rows in the order of their first cells.
#[derive(Default)]
struct Grid {
    rows: Vec<RowLabel>,
    cells: Vec<(RowLabel, &'static str, String)>,
}

impl Grid {
    fn set(&mut self, row: &RowLabel, column: &'static str, text: String) {
        if !self.rows.contains(row) {
            self.rows.push(row.clone());
        }
        if !text.is_empty() {
            self.cells.push((row.clone(), column, text));
        }
    }

    fn markdown(&self) -> String {
        let mut columns = COLUMNS.to_vec();
        columns.retain(|column| self.cells.iter().any(|(_, used, _)| used == column));

        let mut table =
            format!("| workload | {} |\n|---|{}\n", columns.join(" | "), "---|".repeat(columns.len()));
        for row in &self.rows {
            table += &match row.variant {
                "" => format!("| {} |", row.workload),
                variant => format!("| the same, {variant} |"),
            };
            for column in &columns {
                let cell = self.cells.iter().find(|(label, used, _)| label == row && used == column);
                table +=
                    &cell.map_or_else(|| " |".to_owned(), |(_, _, text)| format!(" {} |", text.trim_end()));
            }
            table.push('\n');
        }
        table
    }
}

#[cfg(test)]
mod tests {
    use compare_lines::Figures;

    use super::page;
    use crate::compare::{SceneResult, WorkloadResult};
    use crate::plan::{Sizes, scenes};
    use crate::workload::{Contender, Scene, Workload};

    /// Tabularaft is twice as fast as its other build, and four times as fast as a peer.
    fn measured(workload: &Workload) -> WorkloadResult {
        let outcome = |contender: Contender| {
            let slowdown = match contender {
                Contender { is_other_build: true, .. } => 2.0,
                Contender { peer, .. } if peer.is_ours() => 1.0,
                _ => 4.0,
            };
            let run =
                Figures { per_second: 800.0 / slowdown, p50_micros: 100.0 * slowdown, ..Figures::default() };
            (contender, Ok(vec![run]))
        };
        let outcomes = workload.contenders.iter().copied().map(outcome).collect();
        WorkloadResult { workload: workload.clone(), outcomes }
    }

    #[test]
    fn each_figure_stands_once_beside_the_peers_that_promise_as_much() {
        let result = |mut scene: Scene| {
            scene.add_other_build();
            SceneResult::new(&scene, scene.workloads.iter().map(measured).collect())
        };
        let results: Vec<_> =
            scenes(Sizes { read: 1_000_000, written: 100_000 }).into_iter().map(result).collect();
        let page = page(&results);
        for row in [
            "| ram: write, 1,024 callers | 800 [2.00×] | 200 (4.00×) | | |",
            "| the same, diskless | 800 [2.00×] | (4.00×) | | 200 (4.00×) |",
            "| disc, written: write, 64 callers | 800 [2.00×] | 200 (4.00×) | | |",
            "| disc, synced: update, 64 callers | 800 [2.00×] | unsynced 200 (4.00×) | 200 (4.00×) | 200 (4.00×) |",
            "| the same, `add` at the leader | 800 [2.00×] (4.00×) | | 800 [2.00×] (4.00×) |",
        ] {
            assert!(page.contains(row), "{row} is missing in\n{page}");
        }
    }
}
