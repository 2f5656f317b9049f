//! Compares the counted instructions with the recorded counts.

use super::table::Row;
use crate::files::RESULTS_PAGE;

/// By how much a count may exceed its record. With several callers, the sizes of the batches differ from run to run.
const LONE_PERCENT: u64 = 5;
const BATCHED_PERCENT: u64 = 20;

pub(super) fn check(rows: &[Row], page: &str) -> Result<(), String> {
    let problems: Vec<String> = rows.iter().filter_map(|row| problem_of(row, page)).collect();
    if problems.is_empty() {
        return Ok(());
    }
    Err(format!(
        "{}\nFind the cause in the profiles, or record an intended count in {RESULTS_PAGE}.",
        problems.join("\n")
    ))
}

fn problem_of(row: &Row, page: &str) -> Option<String> {
    let labels = row.labels();
    let Some(recorded) = page.lines().find_map(|line| recorded_in(line, &labels)) else {
        return Some(format!("{}: no count is recorded", labels.join(", ")));
    };

    let counted = row.counts.instructions / row.calls;
    // A disturbed count of the periodic tasks would subtract too much, and hide any rise.
    if counted < recorded / 2 {
        return Some(format!("{}: {counted} instructions are under half of {recorded}", labels.join(", ")));
    }

    let percent = if row.callers == 1 { LONE_PERCENT } else { BATCHED_PERCENT };
    (counted * 100 > recorded * (100 + percent)).then(|| {
        format!("{}: {counted} instructions are over {percent} % more than {recorded}", labels.join(", "))
    })
}

/// The instructions in a line of the table, if the line has these labels.
fn recorded_in(line: &str, labels: &[String]) -> Option<u64> {
    let mut cells = line.strip_prefix('|')?.split('|').map(str::trim);
    if !labels.iter().all(|label| cells.next() == Some(label)) {
        return None;
    }
    cells.next()?.replace(',', "").parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cost::counts::Counts;

    fn checked(callers: u64, instructions: u64) -> Result<(), String> {
        let counts = Counts { instructions: 10 * instructions, allocations: 0, bytes: 0 };
        let row = Row { call: "write", callers, process: "node", calls: 10, counts };
        check(&[row], "| write | node | 64 | 100 | 1 |\n| write | node |  1 | 2,000 | 1 |")
    }

    #[test]
    fn a_count_fails_beyond_its_tolerance_or_without_a_record() {
        assert_eq!([checked(1, 2_100), checked(64, 120)], [Ok(()), Ok(())]);
        assert!(checked(1, 2_101).unwrap_err().contains("over 5 % more than 2000"));
        assert!(checked(1, 0).unwrap_err().contains("under half of 2000"));
        assert!(checked(16, 1).unwrap_err().contains("no count is recorded"));
    }
}
