//! Tests of the schema.

use super::change::SchemaChange;
use super::schema::Schema;
use super::table::TableId;
use crate::error::SchemaError;
use crate::name::{NodeName, TableName};
use crate::record::field_type::FieldType;
use crate::table::copy_mode::CopyMode;
use crate::table::definition::TableDef;
use crate::table::table_kind::TableKind;

fn def(name: &str) -> TableDef {
    TableDef::builder(name).unwrap().field("id", FieldType::U64).key("id").build().unwrap()
}

fn with(names: &[&str]) -> Schema {
    let create = |schema: Schema, name: &&str| schema.apply(&def(name).into()).unwrap().unwrap();
    names.iter().fold(Schema::default(), create)
}

fn node(name: &str) -> NodeName {
    NodeName::new(&format!("{name}@host")).unwrap()
}

fn table(name: &str) -> TableName {
    TableName::new(name).unwrap()
}

fn set_copy(name: &str, on: &str, mode: CopyMode) -> SchemaChange {
    SchemaChange::SetCopy { table: table(name), node: node(on), mode }
}

fn delete_copy(name: &str, on: &str) -> SchemaChange {
    SchemaChange::DeleteCopy { table: table(name), node: node(on) }
}

#[test]
fn a_table_number_is_never_used_again() {
    let schema = with(&["a", "b"]);
    assert_eq!(schema.table("b").unwrap().id, TableId(2));
    let schema = schema.apply(&SchemaChange::DropTable(table("b"))).unwrap().unwrap();
    assert!(schema.table("b").is_none() && schema.table_by_id(TableId(2)).is_none());
    let schema = schema.apply(&def("b").into()).unwrap().unwrap();
    assert_eq!(schema.table("b").unwrap().id, TableId(3));
    assert_eq!(schema.table_by_id(TableId(3)).unwrap().def.name, "b");
    assert_eq!(schema.version(), 4);
}

#[test]
fn creating_an_existing_table_changes_nothing_and_another_definition_is_refused() {
    let schema = with(&["a"]);
    assert_eq!(schema.apply(&def("a").into()).unwrap(), None);
    let mut other = def("a");
    other.kind = TableKind::Bag;
    assert_eq!(
        schema.apply(&other.into()).unwrap_err().to_string(),
        "table `a` exists with another definition: kind is bag in the new definition and set in the table; \
         use the same definition, or change the table with `store-admin table set` and `table transform`"
    );
}

#[test]
fn a_change_touches_only_the_tables_that_it_names_and_their_size_is_kept_up_to_date() {
    let mut schema = with(&["a", "b", "c"]);
    for (change, touched) in [
        (def("d").into(), ""),
        (set_copy("a", "n1", CopyMode::Ram), "a"),
        (SchemaChange::RenameTable { from: table("b"), to: table("long") }, "b"),
        (SchemaChange::ReplaceTable { table: table("d"), replaces: table("c") }, "c d"),
        (SchemaChange::ForgetNode(node("n1")), "a c long"),
        (SchemaChange::DropTable(table("a")), "a"),
    ] {
        let names: Vec<&str> =
            schema.touched_by(&change).iter().map(|table| table.def.name.as_str()).collect();
        assert_eq!(names.join(" "), touched);
        schema = schema.apply(&change).unwrap().unwrap();
        assert_eq!(schema.table_bytes(), schema.tables().map(|table| table.encoded_bytes()).sum::<usize>());
    }
}

#[test]
fn an_invalid_definition_is_refused() {
    let mut invalid = def("a");
    invalid.key.clear();
    assert!(matches!(Schema::default().apply(&invalid.into()), Err(SchemaError::InvalidTable(_))));
}

#[test]
fn nodes_hold_tables_as_defined_by_default() {
    let schema = with(&["a"]);
    assert_eq!(schema.mode_on("a", &node("n1")), Some(CopyMode::Disc));
    assert_eq!(schema.mode_on("x", &node("n1")), None);

    let schema = schema.apply(&set_copy("a", "n1", CopyMode::Ram)).unwrap().unwrap();
    assert_eq!(schema.mode_on("a", &node("n1")), Some(CopyMode::Ram));
    assert_eq!(schema.mode_on("a", &node("n2")), Some(CopyMode::Disc));
    assert_eq!(schema.apply(&set_copy("a", "n1", CopyMode::Ram)).unwrap(), None);

    let schema = schema.apply(&delete_copy("a", "n1")).unwrap().unwrap();
    assert_eq!(schema.mode_on("a", &node("n1")), None);
    assert_eq!(schema.apply(&delete_copy("a", "n1")).unwrap(), None);

    let schema = schema.apply(&set_copy("a", "n1", CopyMode::Disc)).unwrap().unwrap();
    assert!(schema.table("a").unwrap().copies.is_empty(), "only deviations are kept");
    assert_eq!(schema.table_by_id(TableId(1)), schema.table("a"), "both look-ups see the same table");
}

#[test]
fn every_node_holds_a_table_with_local_content() {
    let mut def = def("a");
    def.options.local_content = true;
    let schema = Schema::default().apply(&def.into()).unwrap().unwrap();
    assert!(matches!(schema.apply(&delete_copy("a", "n1")), Err(SchemaError::LocalContent { .. })));
    assert!(schema.apply(&set_copy("a", "n1", CopyMode::Ram)).unwrap().is_some());
}

#[test]
fn a_forgotten_node_leaves_no_trace_and_a_renamed_one_keeps_its_copies() {
    let schema = with(&["a", "b"]);
    assert_eq!(schema.apply(&SchemaChange::ForgetNode(node("n1"))).unwrap(), None);
    let schema = schema.apply(&delete_copy("a", "n1")).unwrap().unwrap();
    let schema = schema.apply(&set_copy("b", "n1", CopyMode::DiscOnly)).unwrap().unwrap();

    let rename = |from, to| SchemaChange::RenameNode { from: node(from), to: node(to) };
    assert_eq!(schema.apply(&rename("n1", "n1")).unwrap(), None);
    let renamed = schema.apply(&rename("n1", "n2")).unwrap().unwrap();
    assert_eq!(renamed.mode_on("a", &node("n2")), None);
    assert_eq!(renamed.mode_on("b", &node("n2")), Some(CopyMode::DiscOnly));
    assert_eq!(renamed.mode_on("a", &node("n1")), Some(CopyMode::Disc));
    assert_eq!(renamed.version(), schema.version() + 1);
    assert!(matches!(schema.apply(&rename("n3", "n1")), Err(SchemaError::NodeNameTaken { .. })));

    let forgotten = renamed.apply(&SchemaChange::ForgetNode(node("n2"))).unwrap().unwrap();
    assert!(forgotten.tables().all(|table| table.copies.is_empty()));
}

#[test]
fn changes_to_missing_tables_are_refused() {
    for change in
        [SchemaChange::DropTable(table("x")), delete_copy("x", "n"), set_copy("x", "n", CopyMode::Ram)]
    {
        assert_eq!(
            with(&["a"]).apply(&change).unwrap_err().to_string(),
            "there is no table x; `store-admin table list` lists them"
        );
    }
}
