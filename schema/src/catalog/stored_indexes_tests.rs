//! The option `stored_indexes` through the changes of a schema, and through its serialised forms.

use std::sync::Arc;

use super::change::SchemaChange;
use super::layout_change::LayoutChange;
use super::schema::Schema;
use crate::layout::table_layout::Layout;
use crate::logical::logical_type::{LogicalType, Named};
use crate::record::declaration::Declaration;
use crate::record::field_type::FieldType;
use crate::record::shape::RecordShape;
use crate::table::definition::TableDef;
use crate::table::options::TableOption;

fn def(version: u32) -> TableDef {
    let builder = TableDef::builder("t").unwrap().record_version(version);
    builder.field("id", FieldType::U64).key("id").build().unwrap()
}

fn program(version: u32, stores_indexes: bool) -> Declaration {
    let layout = Layout::new(version, vec![Named::new("id", LogicalType::plain(&FieldType::U64))]);
    Declaration::foreign(def(version), Arc::new(layout.with_stored_indexes(stores_indexes)))
}

fn layout(schema: &Schema) -> Arc<Layout> {
    schema.layout(schema.table("t").unwrap())
}

fn set(schema: &Schema, is_on: bool) -> Schema {
    let change = SchemaChange::SetOption { table: def(1).name, option: TableOption::StoredIndexes(is_on) };
    schema.apply(&change).unwrap().unwrap()
}

/// As a node has it after a restart.
fn reread(schema: &Schema) -> Schema {
    let read: Schema = postcard::from_bytes(&postcard::to_stdvec(schema).unwrap()).unwrap();
    assert_eq!(read, *schema);
    read
}

fn deploy(schema: &Schema, own: &Declaration) -> Schema {
    match schema.declare(&own.def, &own.declared).unwrap() {
        Some(change) => reread(&schema.apply_layout(&change).unwrap().unwrap()),
        None => schema.clone(),
    }
}

fn contraction(schema: &Schema, own: &Declaration) -> LayoutChange {
    let change = LayoutChange::Contract(own.def.name.clone(), Arc::clone(&own.declared));
    schema.plan(&change).unwrap().unwrap().into_change()
}

fn drift(schema: &Schema, own: &Declaration) -> String {
    schema.drift(schema.table("t").unwrap(), own).join("\n")
}

#[test]
fn a_table_without_a_record_type_has_the_option_and_stays_without_a_record_type() {
    let plain = Schema::default().apply(&def(1).into()).unwrap().unwrap();
    let wider = RecordShape::new(2, [("id", FieldType::U64), ("note", FieldType::optional(FieldType::Bool))]);
    let transform = SchemaChange::Transform { table: def(1).name, shape: wider };
    let set_before = set(&plain, true).apply(&transform).unwrap().unwrap();
    let set_after = set(&plain.apply(&transform).unwrap().unwrap(), true);

    for schema in [reread(&set_before), reread(&set_after)] {
        assert!(layout(&schema).stores_indexes());
        let layouts = schema.layouts_of(schema.table("t").unwrap());
        assert!(layouts.len() == 2 && layouts.iter().all(|layout| !layout.is_declared()));
        assert_eq!(postcard::to_stdvec(&set(&schema, false)).unwrap()[0], 0, "the format without layouts");
    }

    let declared = deploy(&reread(&set(&plain, true)), &program(1, false));
    assert!(layout(&declared).stores_indexes() && layout(&declared).is_declared());
    assert_eq!(drift(&declared, &program(1, false)), "");
}

#[test]
fn a_changed_declaration_takes_effect_with_a_higher_version_and_is_refused_without_one() {
    let first = deploy(&Schema::default(), &program(1, false));
    let same_version = program(1, true);
    let refusal = first.declare(&same_version.def, &same_version.declared).unwrap_err();
    assert!(refusal.to_string().contains("version = 2"), "{refusal}");

    let second = deploy(&first, &program(2, true));
    assert!(layout(&second).stores_indexes());
    assert_eq!(drift(&second, &program(2, true)), "");
    assert!(
        layout(&deploy(&second, &program(1, false))).stores_indexes(),
        "an older program changes nothing"
    );
    assert!(drift(&second, &program(1, false)).contains("table set t --stored-indexes off"));
    assert!(!layout(&deploy(&second, &program(3, false))).stores_indexes());

    let gone_back = second.apply_layout(&contraction(&second, &program(1, false))).unwrap().unwrap();
    assert!(!layout(&gone_back).stores_indexes());
}

#[test]
fn an_operators_setting_stays_while_the_declaration_does() {
    for is_declared in [false, true] {
        let first = set(&deploy(&Schema::default(), &program(1, is_declared)), !is_declared);
        let second = deploy(&reread(&first), &program(2, is_declared));
        assert_eq!(layout(&second).stores_indexes(), !is_declared);
        assert_eq!(drift(&second, &program(2, is_declared)), "");

        // Also a setting that comes between the plan of a contraction and its entry in the log.
        let planned = contraction(&second, &program(2, is_declared));
        let contracted = set(&second, is_declared).apply_layout(&planned).unwrap().unwrap();
        assert_eq!(layout(&contracted).stores_indexes(), is_declared);
    }
}

#[test]
fn the_serialised_forms_have_no_new_field_in_the_layout() {
    let plain = Layout::of_shape(&def(1).shape).with_stored_indexes(true);
    let history = serde_json::json!({"declared": [], "unexplained": ["no record type", "stored indexes"]});
    assert_eq!(serde_json::json!(plain)["history"], history);
    let entries = serde_json::json!(["stored indexes", "stored indexes are declared"]);
    assert_eq!(serde_json::json!(program(1, true).declared)["history"]["unexplained"], entries);
    assert_eq!(postcard::to_stdvec(&TableOption::StoredIndexes(true)).unwrap(), [6, 1]);

    let mut json = plain.with_definition(&def(1));
    assert_eq!(json["stored_indexes"], true);
    assert_eq!(Layout::read_definition(json.clone()).unwrap(), (def(1), plain));
    json["options"]["local_content"] = true.into();
    assert!(Layout::read_definition(json).unwrap_err().to_string().contains("exclude each other"));
}
