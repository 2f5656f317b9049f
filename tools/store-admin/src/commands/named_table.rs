//! Keeps a command of several requests at one table. Its checks and its question may take long, in which another table may take the name.

use tabularaft::TableName;
use tabularaft::admin::{AdminClient, AdminError, AdminErrorKind};
use tabularaft::schema::TableId;

/// The table that a name has meant when the command began.
pub(super) struct NamedTable {
    name: TableName,
    /// `None` if there was no such table. The node's own refusal says so then.
    id: Option<TableId>,
}

impl NamedTable {
    pub(super) fn new(name: &TableName, id: TableId) -> Self {
        Self { name: name.clone(), id: Some(id) }
    }

    pub(super) async fn resolve(client: &AdminClient, name: &TableName) -> Result<Self, AdminError> {
        let id = client.tables().await?.into_iter().find(|table| table.name == *name).map(|table| table.id);
        Ok(Self { name: name.clone(), id })
    }

    /// Comes before a question, so that nobody is asked about a table that is not there.
    pub(super) async fn check_exists(&self, client: &AdminClient) -> Result<(), AdminError> {
        if self.id.is_none() {
            client.table(&self.name).await?;
        }
        Ok(())
    }

    /// Comes right before each request that changes the table by its name.
    pub(super) async fn check(&self, client: &AdminClient) -> Result<(), AdminError> {
        let now = Self::resolve(client, &self.name).await?;
        if self.id.zip(now.id).is_none_or(|(before, now)| before == now) {
            return Ok(());
        }

        let why = format!(
            "another table has taken the name {} since the command began, and was not changed; see `store-admin table list`",
            self.name
        );
        Err(AdminError::new(AdminErrorKind::Refused, why))
    }

    /// `None` if the table was dropped.
    pub(super) async fn current_name(&self, client: &AdminClient) -> Result<Option<TableName>, AdminError> {
        Ok(client.tables().await?.into_iter().find(|table| Some(table.id) == self.id).map(|table| table.name))
    }
}
