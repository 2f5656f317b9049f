//! The commands of an advised recovery that are sent to a running node.

use std::path::PathBuf;

use tabularaft::BackupOptions;
use tabularaft::admin::protocol::ReadMode;
use tabularaft::admin::{AdvisedAction, ClusterStatus};

use super::records::{Attempt, family_of};
use super::session::Session;
use crate::sim::on_call::operator::{restore_settings, value_after};

impl Session {
    pub(in crate::sim) async fn status(self) -> Attempt<ClusterStatus> {
        Ok(self.client().status().await?)
    }

    /// Runs the command of the action at this node.
    pub(in crate::sim) async fn take_action(mut self, action: AdvisedAction) -> Attempt {
        self.is_advised = true;
        match action.code.as_str() {
            "back-up" => {
                let tables = action.tables.keys().cloned().collect();
                let file = self.file_after(&action, "backup")?;
                self.client().backup(&file, &BackupOptions { tables, read: ReadMode::Local }, |_| {}).await?;
            }
            "restore" => self.restore_as_advised(&action).await?,
            "copy-table" => {
                let table = value_after(&action, "copy-table")?.parse()?;
                self.node.copy_table(&table, &action.node, value_after(&action, "--copy")?.parse()?).await?;
            }
            code => return Err(format!("the operator does not know the action {code}").into()),
        }
        Ok(())
    }

    async fn restore_as_advised(&self, action: &AdvisedAction) -> Attempt {
        let tables = || action.tables.values().map(|table| table.as_str());
        tables().for_each(|table| self.client_log.note_restore(table));
        let begin = |family| (family, self.model(family, |model| model.begin_restore(self.clock.now_ms())));
        let restores: Vec<_> = tables().filter_map(family_of).map(begin).collect();

        let file = self.file_after(action, "restore")?;
        self.client().restore_with(&file, &restore_settings(action), |_| {}).await?;

        tables().for_each(|table| self.client_log.note_restored(table));
        for (family, number) in restores {
            self.model(family, |model| model.end_restore(number, self.clock.now_ms()));
        }
        Ok(())
    }

    fn file_after(&self, action: &AdvisedAction, word: &str) -> Result<PathBuf, String> {
        Ok(self.file.with_file_name(value_after(action, word)?))
    }
}
