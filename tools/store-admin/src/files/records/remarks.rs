//! What a load reports about valid CSV that its writer may have meant otherwise.

use std::collections::BTreeMap;

use super::export_advice;
use super::missing_words::missing_flag;
use crate::output;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Remark {
    SpansLines,
    LooksEscaped,
    /// With the cell's word.
    LooksMissing(&'static str),
    LostApostrophe,
    QuotedEmpty,
    BareEmpty,
    BlankRow,
    LeadingSpace,
}

#[derive(Default)]
pub(super) struct Remarks {
    /// All cells that look missing count under the first word, so that the file gets one warning.
    occurrences: BTreeMap<Remark, Occurrences>,
    missing_words: Vec<&'static str>,
}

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
    pub(super) fn add(&mut self, mut remark: Remark, line: u64) {
        if let Remark::LooksMissing(word) = &mut remark {
            if !self.missing_words.contains(word) {
                self.missing_words.push(word);
            }
            *word = self.missing_words.first().unwrap_or(word);
        }
        self.occurrences.entry(remark).or_insert(Occurrences { count: 0, first_line: line }).count += 1;
    }

    pub(super) fn report(&self, may_be_escaped: bool) -> FileReport {
        let words = self.missing_words.join(" or ");
        let flags: Vec<_> = self.missing_words.iter().map(|word| missing_flag(word)).collect();
        let name_the_words = format!("if such a cell is a missing value, give {}", flags.join(" "));

        let mut report = FileReport::default();
        for (remark, Occurrences { count, first_line }) in &self.occurrences {
            let [singular, plural] = remark.subject();
            let subject = if *count == 1 { singular } else { plural }.replace("WORD", &words);
            let fact = format!("{} {subject}, first in line {first_line}", output::count(*count));

            let way_out = match remark {
                Remark::SpansLines if !may_be_escaped => {
                    report.notes.push(fact);
                    continue;
                }
                Remark::BareEmpty => {
                    report
                        .notes
                        .push(format!("{fact}; if such a cell is a missing value, give --missing '' too"));
                    continue;
                }
                Remark::SpansLines | Remark::LooksEscaped => export_advice::ESCAPED_TSV,
                Remark::LooksMissing(_) => &name_the_words,
                Remark::LostApostrophe => {
                    "that is right for a file of `dump`; from another program, export as JSON to keep such text"
                }
                Remark::QuotedEmpty => {
                    "if only an empty cell without quotes is a missing value, give --missing ''"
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
            Self::LooksMissing(_) => {
                ["cell with WORD was loaded as text", "cells with WORD were loaded as text"]
            }
            Self::BareEmpty => {
                ["empty cell was loaded as empty text", "empty cells were loaded as empty text"]
            }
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
