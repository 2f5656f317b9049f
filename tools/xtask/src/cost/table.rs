//! The counts for each call, as a table in Markdown with aligned columns.

use super::counts::Counts;

const LABELS: [&str; 3] = ["per call", "process", "callers"];
/// The heading of each figure, and its decimal places.
const FIGURES: [(&str, usize); 3] = [("instructions", 0), ("allocations", 2), ("bytes", 0)];
/// The first columns hold words and are aligned left.
const WORD_COLUMNS: usize = 2;

/// What one process has counted during one workload.
pub(super) struct Row {
    pub(super) call: &'static str,
    pub(super) callers: u64,
    pub(super) process: &'static str,
    pub(super) calls: u64,
    pub(super) counts: Counts,
}

impl Row {
    pub(super) fn labels(&self) -> Vec<String> {
        vec![self.call.to_owned(), self.process.to_owned(), self.callers.to_string()]
    }

    /// In the order of `FIGURES`.
    fn per_call(&self) -> [f64; 3] {
        let Counts { instructions, allocations, bytes } = self.counts;
        [instructions, allocations, bytes].map(|count| count as f64 / self.calls as f64)
    }
}

pub(super) fn plain(rows: &[Row]) -> String {
    let headings = LABELS.into_iter().chain(FIGURES.map(|(heading, _)| heading));
    let mut lines = vec![headings.map(str::to_owned).collect()];
    for row in rows {
        let mut cells = row.labels();
        for (figure, (_, places)) in row.per_call().into_iter().zip(FIGURES) {
            cells.push(format!("{figure:.places$}"));
        }
        lines.push(cells);
    }
    aligned(&lines)
}

/// Each figure of the tree is followed by the release's figure, and by the first divided by the second.
pub(super) fn compared(rows: &[Row], version: &str, released: &[Row]) -> String {
    let figures = FIGURES.into_iter().flat_map(|(heading, _)| [heading, version, "ratio"]);
    let mut lines = vec![LABELS.into_iter().chain(figures).map(str::to_owned).collect()];
    for (row, released) in rows.iter().zip(released) {
        let mut cells = row.labels();
        for ((now, then), (_, places)) in row.per_call().into_iter().zip(released.per_call()).zip(FIGURES) {
            let ratio = if then > 0.0 { format!("{:.2}", now / then) } else { "-".to_owned() };
            cells.extend([format!("{now:.places$}"), format!("{then:.places$}"), ratio]);
        }
        lines.push(cells);
    }
    aligned(&lines)
}

/// The first line has the headings.
fn aligned(lines: &[Vec<String>]) -> String {
    let mut texts = vec![String::from("|"); lines.len()];
    let mut rule = String::from("|");
    for column in 0..lines.first().map_or(0, Vec::len) {
        let cells = lines.iter().map(|line| line.get(column).map_or("", String::as_str));
        let width = cells.clone().map(str::len).max().unwrap_or(0);
        let is_words = column < WORD_COLUMNS;
        for (text, cell) in texts.iter_mut().zip(cells) {
            *text += &if is_words { format!(" {cell:<width$} |") } else { format!(" {cell:>width$} |") };
        }
        rule += &"-".repeat(width + 1);
        rule += if is_words { "-|" } else { ":|" };
    }

    texts.insert(1, rule);
    texts.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(instructions: u64, allocations: u64, bytes: u64) -> Row {
        let counts = Counts { instructions, allocations, bytes };
        Row { call: "write", callers: 64, process: "node", calls: 100, counts }
    }

    #[test]
    fn the_counts_are_divided_by_the_calls() {
        let expected = "| per call | process | callers | instructions | allocations | bytes |\n\
                        |----------|---------|--------:|-------------:|------------:|------:|\n\
                        | write    | node    |      64 |        12346 |        2.50 |   700 |\n";
        assert_eq!(plain(&[row(1_234_567, 250, 70_000)]), expected);
    }

    #[test]
    fn a_ratio_is_the_tree_divided_by_the_release() {
        let table = compared(&[row(1_000, 300, 500)], "0.1.2", &[row(4_000, 200, 0)]).replace(' ', "");
        let lines: Vec<&str> = table.lines().collect();
        assert!(lines[0].ends_with("|instructions|0.1.2|ratio|allocations|0.1.2|ratio|bytes|0.1.2|ratio|"));
        assert_eq!(lines[2], "|write|node|64|10|40|0.25|3.00|2.00|1.50|5|0|-|");
    }
}
