//! The schema: all tables of a cluster, with a version.

use std::collections::BTreeMap;
use std::sync::Arc;

use rpds::RedBlackTreeMapSync;

use crate::catalog::alter_table::{activate_index, forget_former, set_default_copy, set_option};
use crate::catalog::change::SchemaChange;
use crate::catalog::layout_change::layouts_of;
use crate::catalog::table::{Table, TableId};
use crate::error::SchemaError;
use crate::layout::table_layout::Layout;
use crate::name::{NodeName, TableName};
use crate::table::copy_mode::CopyMode;
use crate::table::definition::TableDef;
use crate::table::options::TableOption;

/// All tables of a cluster, at one version. A schema never changes; [`apply`](Schema::apply) makes the next one.
///
/// ```
/// use tabularaft_schema::{CopyMode, FieldType, NodeName, Schema, SchemaChange, TableDef};
///
/// let def = TableDef::builder("session")?.field("client", FieldType::String).key("client").build()?;
/// let name = def.name.clone();
/// let create = SchemaChange::from(def);
/// let schema = Schema::default().apply(&create)?.expect("the table is new");
/// assert!(schema.apply(&create)?.is_none(), "creating the same table again changes nothing");
///
/// let node: NodeName = "n1@host".parse()?;
/// assert_eq!(schema.mode_on("session", &node), Some(CopyMode::Disc));
/// let without = schema.apply(&SchemaChange::DeleteCopy { table: name, node: node.clone() })?;
/// assert_eq!(without.expect("the node had a copy").mode_on("session", &node), None);
/// # Ok::<(), tabularaft_schema::Error>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schema {
    version: u64,
    /// Every table's id is less than this.
    next_table_id: u64,
    /// Versions share what has not changed, so a change costs little among thousands of tables.
    tables: RedBlackTreeMapSync<TableName, Arc<Table>>,
    /// The same tables by their ids.
    by_id: RedBlackTreeMapSync<TableId, Arc<Table>>,
    /// The layouts of each table: one for each former shape, and then the present one.
    pub(super) layouts: RedBlackTreeMapSync<TableId, Vec<Arc<Layout>>>,
    /// The sum of the encoded sizes of the tables and their layouts.
    bytes: usize,
}

impl Default for Schema {
    fn default() -> Self {
        let (tables, by_id) = (RedBlackTreeMapSync::new_sync(), RedBlackTreeMapSync::new_sync());
        Self {
            version: 0,
            next_table_id: 1,
            tables,
            by_id,
            layouts: RedBlackTreeMapSync::new_sync(),
            bytes: 0,
        }
    }
}

impl Schema {
    /// The most tables a schema may hold.
    pub const TABLES_MAX: usize = 16_384;

    /// The number of changes that led to this schema.
    #[must_use]
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// The number the next table gets.
    #[must_use]
    pub const fn next_table_id(&self) -> TableId {
        TableId(self.next_table_id)
    }

    /// All tables, sorted by name.
    pub fn tables(&self) -> impl ExactSizeIterator<Item = &Arc<Table>> + DoubleEndedIterator {
        self.tables.values()
    }

    /// The table of this name.
    #[must_use]
    pub fn table(&self, name: &str) -> Option<&Arc<Table>> {
        self.tables.get(name)
    }

    /// The table of this number.
    #[must_use]
    pub fn table_by_id(&self, id: TableId) -> Option<&Arc<Table>> {
        self.by_id.get(&id)
    }

    /// The table of this name, or the error that says it is missing.
    ///
    /// # Errors
    /// [`SchemaError::NoSuchTable`].
    pub fn require(&self, name: &TableName) -> Result<&Arc<Table>, SchemaError> {
        self.table(name).ok_or_else(|| SchemaError::NoSuchTable { table: name.clone() })
    }

    /// How a node holds a table: `None` if it holds no copy, or there is no such table.
    #[must_use]
    pub fn mode_on(&self, table: &str, node: &NodeName) -> Option<CopyMode> {
        self.table(table)?.mode_on(node)
    }

    /// How many bytes all tables take when they are encoded.
    #[doc(hidden)]
    #[must_use]
    pub const fn table_bytes(&self) -> usize {
        self.bytes
    }

    /// The schema after a change, or `None` if the change alters nothing.
    ///
    /// The outcome depends on the schema and the change alone, so every node that applies the same changes in the
    /// same order has the same schema.
    ///
    /// # Errors
    /// [`SchemaError`] if the change is refused.
    pub fn apply(&self, change: &SchemaChange) -> Result<Option<Self>, SchemaError> {
        match change {
            SchemaChange::CreateTable(def) => self.create(def, None),
            SchemaChange::DropTable(name) => self.drop_table(name).map(Some),
            SchemaChange::SetCopy { table, node, mode } => self.set_copy(table, node, Some(*mode)),
            SchemaChange::DeleteCopy { table, node } => self.set_copy(table, node, None),
            SchemaChange::ForgetNode(node) => Ok(self.move_copy_modes(node, None)),
            SchemaChange::RenameNode { from, to } => self.rename(from, to),
            SchemaChange::RenameTable { from, to } => self.rename_table(from, to),
            SchemaChange::ReplaceTable { table, replaces } => self.replace_table(table, replaces).map(Some),
            SchemaChange::SetDefaultCopy { table, mode } => {
                self.alter(table, |table| Ok(set_default_copy(table, *mode)))
            }
            SchemaChange::SetOption { table, option: TableOption::StoredIndexes(is_on) } => {
                self.set_stored_indexes(table, *is_on)
            }
            SchemaChange::SetOption { table, option } => {
                self.alter(table, |table| set_option(table, *option))
            }
            SchemaChange::AddIndex { table, index } => {
                self.alter(table, |table| self.with_index(table, index))
            }
            SchemaChange::ActivateIndex { table, index } => {
                self.alter(table, |table| activate_index(table, index))
            }
            SchemaChange::DropIndex { table, index } => {
                self.alter(table, |table| self.without_index(table, index).map(Some))
            }
            SchemaChange::Transform { table, shape } => self.transform(table, shape),
            SchemaChange::ForgetFormerShapes { table } => self.alter(table, |table| Ok(forget_former(table))),
        }
    }

    pub(super) fn create(
        &self,
        def: &TableDef,
        layout: Option<&Arc<Layout>>,
    ) -> Result<Option<Self>, SchemaError> {
        def.validate()?;
        if let Some(existing) = self.table(&def.name) {
            let mut differences = def.differences(&existing.def);
            // Indexes may be added while the table is in use; a program that declares the table need not declare
            // them.
            differences.retain(|difference| !(difference.is_of_index() && difference.ours == "none"));
            if differences.is_empty() {
                return Ok(None);
            }
            return Err(SchemaError::DefinitionDiffers { table: def.name.clone(), differences });
        }
        if self.tables.size() >= Self::TABLES_MAX {
            return Err(SchemaError::TooManyTables { tables_max: Self::TABLES_MAX });
        }
        let layout = layout.map_or_else(|| Arc::new(Layout::of_shape(&def.shape)), Arc::clone);
        layout.check_table(def)?;
        let mut def = def.clone();
        if layout.expires().is_some() {
            layout.set_expiry_index(&mut def);
            def.validate()?;
        }
        let mut next = self.next_version();
        next.next_table_id += 1;
        next.insert(Table::new(self.next_table_id(), Arc::new(def)), vec![layout]);
        Ok(Some(next))
    }

    fn drop_table(&self, name: &TableName) -> Result<Self, SchemaError> {
        let id = self.require(name)?.id;
        let mut next = self.next_version();
        next.remove(id);
        Ok(next)
    }

    fn rename_table(&self, from: &TableName, to: &TableName) -> Result<Option<Self>, SchemaError> {
        let table = self.require(from)?;
        if from == to {
            return Ok(None);
        }
        if self.table(to).is_some() {
            return Err(SchemaError::TableNameTaken { from: from.clone(), to: to.clone() });
        }
        require_one_version(table)?;
        Ok(Some(self.with_name(table, to)))
    }

    fn replace_table(&self, name: &TableName, replaces: &TableName) -> Result<Self, SchemaError> {
        let table = self.require(name)?;
        if name == replaces {
            return Err(SchemaError::ReplacesItself { table: name.clone() });
        }
        self.require(replaces)?;
        require_one_version(table)?;
        Ok(self.drop_table(replaces)?.with_name(table, replaces))
    }

    fn with_name(&self, table: &Table, name: &TableName) -> Self {
        let def = TableDef { name: name.clone(), ..TableDef::clone(&table.def) };
        self.with_tables([Table { def: Arc::new(def), ..table.clone() }])
    }

    /// `alter` returns the altered table, or `None` if it alters nothing.
    fn alter(
        &self,
        name: &TableName,
        alter: impl FnOnce(&Table) -> Result<Option<Table>, SchemaError>,
    ) -> Result<Option<Self>, SchemaError> {
        Ok(alter(self.require(name)?)?.map(|table| self.with_tables([table])))
    }

    fn set_copy(
        &self,
        name: &TableName,
        node: &NodeName,
        mode: Option<CopyMode>,
    ) -> Result<Option<Self>, SchemaError> {
        let table = self.require(name)?;
        if mode.is_none() && table.def.options.local_content {
            return Err(SchemaError::LocalContent { table: name.clone(), node: node.clone() });
        }
        Ok(table.with_copy(node, mode).map(|table| self.with_tables([table])))
    }

    fn rename(&self, from: &NodeName, to: &NodeName) -> Result<Option<Self>, SchemaError> {
        if from == to {
            return Ok(None);
        }
        if self.tables_mentioning(to).next().is_some() {
            return Err(SchemaError::NodeNameTaken { from: from.clone(), to: to.clone() });
        }
        Ok(self.move_copy_modes(from, Some(to)))
    }

    /// Removes the copy modes that are set for a node, and sets them for `to`, if there is one.
    fn move_copy_modes(&self, from: &NodeName, to: Option<&NodeName>) -> Option<Self> {
        let mut changed: Vec<Table> = self.tables_mentioning(from).cloned().collect();
        for table in &mut changed {
            let mode = table.copies.remove(from);
            table.copies.extend(to.cloned().zip(mode));
        }
        (!changed.is_empty()).then(|| self.with_tables(changed))
    }

    fn tables_mentioning(&self, node: &NodeName) -> impl Iterator<Item = &Table> {
        self.tables.values().map(Arc::as_ref).filter(|table| table.copies.contains_key(node))
    }

    fn with_tables(&self, tables: impl IntoIterator<Item = Table>) -> Self {
        let mut next = self.next_version();
        for table in tables {
            // The layouts of former shapes go with those.
            let layouts = self.layouts_of(&table);
            let kept =
                layouts.iter().skip(layouts.len().saturating_sub(table.former.len() + 1)).cloned().collect();
            next.insert(table, kept);
        }
        next
    }

    pub(super) fn next_version(&self) -> Self {
        Self { version: self.version + 1, ..self.clone() }
    }

    /// Adds a table, in place of the one with its id.
    pub(super) fn insert(&mut self, table: Table, layouts: Vec<Arc<Layout>>) {
        self.remove(table.id);
        self.layouts.insert_mut(table.id, layouts);
        self.bytes += self.bytes_of(&table);
        let table = Arc::new(table);
        self.by_id.insert_mut(table.id, Arc::clone(&table));
        self.tables.insert_mut(table.def.name.clone(), table);
    }

    fn remove(&mut self, id: TableId) {
        if let Some(table) = self.by_id.get(&id).cloned() {
            self.bytes -= self.bytes_of(&table);
            self.layouts.remove_mut(&id);
            self.by_id.remove_mut(&id);
            self.tables.remove_mut(&table.def.name);
        }
    }

    /// A schema read from its serialised form, if the parts agree with each other.
    pub(crate) fn from_parts(
        version: u64,
        next_table_id: u64,
        tables: Vec<Table>,
        mut declared: BTreeMap<TableId, Vec<Arc<Layout>>>,
    ) -> Result<Self, &'static str> {
        let count = tables.len();
        let mut schema = Self { version, next_table_id, ..Self::default() };
        for table in tables {
            if table.id.0 >= next_table_id {
                return Err("a table has a number that is not yet given");
            }
            if table.def.options.local_content && table.copies.values().any(Option::is_none) {
                return Err("a node is without its copy of a table with local content");
            }
            let layouts = layouts_of(&table, declared.remove(&table.id))?;
            schema.insert(table, layouts);
        }
        if schema.tables.size() == count && schema.by_id.size() == count {
            Ok(schema)
        } else {
            Err("two tables have the same name or number")
        }
    }
}

fn require_one_version(table: &Table) -> Result<(), SchemaError> {
    match table.former.is_empty() {
        true => Ok(()),
        false => Err(SchemaError::BeingTransformed { table: table.def.name.clone() }),
    }
}
