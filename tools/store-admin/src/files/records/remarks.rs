//! What a load reports about valid CSV that its writer may have meant otherwise.

use std::collections::BTreeMap;

use super::export_advice;
use crate::output;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Remark {
    SpansLines,
    LooksEscaped,
    LooksMissing,
    LostApostrophe,
    QuotedEmpty,
    BlankRow,
    LeadingSpace,
}

#[derive(Default)]
pub(super) struct Remarks(BTreeMap<Remark, Occurrences>);

struct Occurrences {
    count: u64,
    first_line: u64,
}

/// What the user is told after a load.
#[derive(Debug, Default)]
pub(crate) struct FileReport {
    pub(crate) notes: Vec<String>,
    pub(crate) warnings: Vec<String>,
}

impl Remarks {
    pub(super) fn add(&mut self, remark: Remark, line: u64) {
        self.0.entry(remark).or_insert(Occurrences { count: 0, first_line: line }).count += 1;
    }

    pub(super) fn report(&self, may_be_escaped: bool) -> FileReport {
        let mut report = FileReport::default();
        for (remark, Occurrences { count, first_line }) in &self.0 {
            let [singular, plural] = remark.subject();
            let subject = if *count == 1 { singular } else { plural };
            let fact = format!("{} {subject}, first in line {first_line}", output::count(*count));

            let way_out = match remark {
                Remark::SpansLines if !may_be_escaped => {
                    report.notes.push(fact);
                    continue;
                }
                Remark::SpansLines | Remark::LooksEscaped => export_advice::ESCAPED_TSV,
                Remark::LooksMissing => export_advice::MISSING,
                Remark::LostApostrophe => {
                    "that is right for a file of `dump`; from another program, export as JSON to keep such text"
                }
                Remark::QuotedEmpty => {
                    "to keep empty text apart, export as JSON, or with psql's \\copy for --escaped-tsv"
                }
                Remark::LeadingSpace => {
                    "if the spaces are no part of the text, remove them and load the file again"
                }
                Remark::BlankRow => "to load such a record, export as JSON",
            };
            report.warnings.push(format!("{fact}; {way_out}"));
        }
        report
    }
}

impl Remark {
    const fn subject(self) -> [&'static str; 2] {
        match self {
            Self::SpansLines => ["cell spans lines", "cells span lines"],
            Self::LooksEscaped => [
                "cell has kept its backslashes or lost its quotes",
                "cells have kept their backslashes or lost their quotes",
            ],
            Self::LooksMissing => ["cell with \\N was loaded as text", "cells with \\N were loaded as text"],
            Self::LostApostrophe => [
                "text has lost the apostrophe that guards a formula",
                "texts have lost the apostrophes that guard formulas",
            ],
            Self::QuotedEmpty => [
                "cell with \"\" was loaded as a missing value",
                "cells with \"\" were loaded as missing values",
            ],
            Self::LeadingSpace => [
                "text has kept the space after its separator",
                "texts have kept the spaces after their separators",
            ],
            Self::BlankRow => ["row of blank cells was skipped", "rows of blank cells were skipped"],
        }
    }
}
