//! Reads the ratios from the tables that `benches/compare` writes.

const PEERS: [&str; 3] = ["Mnesia", "etcd", "hiqlite"];

/// How many times better Tabularaft does a workload than the best peer.
#[derive(Debug)]
pub(super) struct PeerRatio {
    pub(super) section: String,
    pub(super) workload: String,
    pub(super) peer: String,
    pub(super) ratio: f64,
}

pub(super) fn read(page: &str) -> Vec<PeerRatio> {
    let comparison = page.split("<!-- compare: ").nth(1).unwrap_or_default();
    comparison.split("\n### ").flat_map(of_section).collect()
}

fn of_section(text: &str) -> Vec<PeerRatio> {
    let section = text.lines().next().unwrap_or_default();
    let mut lines = text.lines().filter_map(|line| line.strip_prefix("| ")?.split_once(" |"));
    let (_, columns) = lines.next().unwrap_or_default();

    let mut rows: Vec<PeerRatio> = Vec::new();
    let mut last_workload = "";
    for (label, cells) in lines {
        let variant = label.strip_prefix("the same");
        if variant.is_none() {
            last_workload = label;
        }
        let workload = format!("{last_workload}{}", variant.unwrap_or_default()).replace('`', "");

        let cells = columns.split('|').zip(cells.split('|'));
        for row in cells.filter_map(|(column, cell)| of_cell(section, &workload, column.trim(), cell)) {
            match rows.last_mut().filter(|last| last.workload == row.workload) {
                Some(last) if row.ratio < last.ratio => *last = row,
                Some(_) => {}
                None => rows.push(row),
            }
        }
    }
    rows
}

/// A column is a peer, or a copy mode in which Mnesia is the peer.
fn of_cell(section: &str, workload: &str, column: &str, cell: &str) -> Option<PeerRatio> {
    let ratios = cell.split('(').filter_map(|rest| rest.split_once('×')?.0.parse().ok());
    let ratio = ratios.min_by(f64::total_cmp)?;

    let is_peer = PEERS.contains(&column);
    let peer = if is_peer { column } else { "Mnesia" };
    Some(PeerRatio {
        section: section.to_owned(),
        workload: if is_peer { workload.to_owned() } else { format!("{workload}, {column}") },
        peer: if cell.contains("unsynced") { format!("{peer}, unsynced") } else { peer.to_owned() },
        ratio,
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_workload_stands_against_its_best_peer() {
        let page = "<!-- compare: begin -->\n### Writes\n| workload | Tabularaft | Mnesia | hiqlite |\n|---|---|---|---|\n\
                    | put | 6 [0.10×] | 2 (3.00×) | SQL 1 (6.00×), cache 3 (2.00×) |\n\
                    | the same, `synced` | 1 | unsynced 2 (0.50×) | |\n\
                    ### Copies\n| workload | ram | disc |\n| copy | 1 s, 12 s (12×) | 2 s, 3 s (1.50×) |\n\
                    | restart | 2 s, 3 s (0.90×; 0.10× to 2.00×) | |\n\
                    <!-- compare: end -->\n| other | (0.20×) |";

        let rows = super::read(page).into_iter();
        assert_eq!(
            Vec::from_iter(rows.map(|it| format!("{}/{}/{}/{}", it.section, it.workload, it.peer, it.ratio))),
            [
                "Writes/put/hiqlite/2",
                "Writes/put, synced/Mnesia, unsynced/0.5",
                "Copies/copy, ram/Mnesia/12",
                "Copies/copy, disc/Mnesia/1.5",
                "Copies/restart, ram/Mnesia/0.9"
            ]
        );
    }
}
