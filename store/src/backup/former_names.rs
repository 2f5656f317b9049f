//! What builds before release 0.1.0 offered and that release lacked. New programs do not use it.

use super::item::TableSummary;
use super::writer::BackupWriter;

impl<W> BackupWriter<W> {
    #[doc(hidden)]
    #[deprecated(since = "0.1.0", note = "`finish` returns the totals")]
    pub fn summaries(&self) -> &[TableSummary] {
        &self.summaries
    }
}
