//! Every later version reads what a released version wrote, and writes it again byte for byte.
//!
//! The files lie in `tests/fixtures/schema-v1`, and those with layouts in `schema-v2`. `TABULARAFT_WRITE_FIXTURES=1` writes them again, which is right only before the
//! release of the format.

use std::path::PathBuf;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{
    CopyMode, FieldType, IndexDef, IndexOn, Layout, NodeName, RecordShape, Schema, SchemaChange, TableDef,
    TableKind, TableName, TableOption, TableOptions,
};

fn path(file: &str) -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "../fixtures/schema-v1", file].iter().collect()
}

fn fixture(file: &str) -> Vec<u8> {
    std::fs::read(path(file)).unwrap_or_else(|error| panic!("fixture {file}: {error}"))
}

/// A field of each type, alone and nested.
fn shape() -> RecordShape {
    let types = [
        "bool",
        "u64",
        "i64",
        "f64",
        "string",
        "bytes",
        "u64?",
        "list<string?>",
        "map<list<i64>>",
        "list<map<bytes>>?",
    ];
    RecordShape::new(
        7,
        (0..).zip(types).map(|(place, text)| (format!("field-{place}"), text.parse().unwrap())),
    )
}

fn record() -> serde_json::Value {
    json!({
        "field-0": true, "field-1": u64::MAX, "field-2": i64::MIN, "field-3": -0.5, "field-4": "é\0", "field-5": "AP8=",
        "field-6": 300, "field-7": ["a", null], "field-8": {"x": [-1, 64], "y": []}, "field-9": [{"z": ""}],
    })
}

fn table_def() -> TableDef {
    let options =
        TableOptions { owned: true, load_order: -3, record_bytes_max: Some(70_000), ..Default::default() };
    let mut def = TableDef::builder("every_type").unwrap().kind(TableKind::Bag).copy(CopyMode::DiscOnly);
    for field in shape().fields {
        def = def.field(field.name, field.field_type);
    }
    let def = def.record_version(7).key("field-4").key("field-6").key("field-3");
    def.index("field-0").unique_index("field-5").options(options).build().unwrap()
}

fn changes() -> Vec<SchemaChange> {
    let (table, node): (TableName, NodeName) = ("every_type".parse().unwrap(), "n1@[::1]".parse().unwrap());
    let local = TableDef::builder("local").unwrap().field("id", FieldType::U64).key("id").local_content();
    vec![
        table_def().into(),
        local.build().unwrap().into(),
        SchemaChange::SetCopy { table: table.clone(), node: node.clone(), mode: CopyMode::Ram },
        SchemaChange::RenameNode { from: node, to: "n2@host".parse().unwrap() },
        SchemaChange::DeleteCopy { table, node: "n3@host".parse().unwrap() },
        SchemaChange::ForgetNode("n4@host".parse().unwrap()),
        SchemaChange::DropTable("local".parse().unwrap()),
    ]
}

fn schema() -> Schema {
    schema_after(&changes())
}

fn schema_after(changes: &[SchemaChange]) -> Schema {
    let apply = |schema: Schema, change: &SchemaChange| schema.apply(change).unwrap().unwrap_or(schema);
    changes.iter().fold(Schema::default(), apply)
}

/// All options and kinds of indexes that the other definition lacks.
fn indexed_table_def() -> TableDef {
    let options = TableOptions {
        read_only: true,
        ttl_ms: Some(60_000),
        records_max: Some(1_000_000),
        bytes_max: Some(1 << 33),
        ..Default::default()
    };
    let def = TableDef::builder("newer").unwrap().field("id", FieldType::U64);
    let def = def.field("tags", FieldType::list(FieldType::String)).key("id").index("id");
    let def = def.add_index(IndexDef::new("tag", IndexOn::Each("tags".into())));
    let function = IndexDef::new("word", IndexOn::Function("words".into())).unique();
    def.add_index(function).options(options).build().unwrap()
}

fn more_changes() -> Vec<SchemaChange> {
    let table = |name: &str| -> TableName { name.parse().unwrap() };
    let option = |option| SchemaChange::SetOption { table: table("newer"), option };
    let wider =
        [("id", FieldType::U64), ("tags", FieldType::list(FieldType::String)), ("on", FieldType::Bool)];
    vec![
        indexed_table_def().into(),
        TableDef::builder("a").unwrap().field("id", FieldType::U64).key("id").build().unwrap().into(),
        SchemaChange::RenameTable { from: table("a"), to: table("b") },
        TableDef::builder("c").unwrap().field("id", FieldType::U64).key("id").build().unwrap().into(),
        SchemaChange::ReplaceTable { table: table("c"), replaces: table("b") },
        SchemaChange::SetDefaultCopy { table: table("b"), mode: CopyMode::Ram },
        option(TableOption::ReadOnly(false)),
        option(TableOption::LoadOrder(-1)),
        option(TableOption::RecordBytesMax(Some(9_000))),
        option(TableOption::TtlMs(None)),
        option(TableOption::RecordsMax(Some(5))),
        option(TableOption::BytesMax(Some(6))),
        SchemaChange::DropIndex { table: table("newer"), index: "id".into() },
        SchemaChange::AddIndex { table: table("newer"), index: IndexDef::on_field("id").unique() },
        SchemaChange::AddIndex { table: table("b"), index: IndexDef::on_field("id") },
        SchemaChange::ActivateIndex { table: table("b"), index: "id".into() },
        SchemaChange::Transform { table: table("newer"), shape: RecordShape::new(2, wider) },
        SchemaChange::ForgetFormerShapes { table: table("newer") },
    ]
}

fn check<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(name: &str, expected: &T) {
    let (bytes, text) = (format!("{name}.postcard"), format!("{name}.json"));
    write_if_asked(&bytes, || postcard::to_stdvec(expected).unwrap());
    write_if_asked(&text, || serde_json::to_vec_pretty(expected).unwrap());
    let (bytes, text) = (fixture(&bytes), fixture(&text));
    assert_eq!(&postcard::from_bytes::<T>(&bytes).unwrap(), expected);
    assert_eq!(postcard::to_stdvec(expected).unwrap(), bytes);
    assert_eq!(&serde_json::from_slice::<T>(&text).unwrap(), expected);
}

fn write_if_asked(file: &str, bytes: impl Fn() -> Vec<u8>) {
    if std::env::var_os("TABULARAFT_WRITE_FIXTURES").is_some() {
        std::fs::create_dir_all(path(file).parent().unwrap()).unwrap();
        std::fs::write(path(file), bytes()).unwrap();
    }
}

#[test]
fn table_definitions_are_read() {
    check("table_def", &table_def());
    check("indexed_table_def", &indexed_table_def());
}

#[test]
fn schema_changes_are_read() {
    check("schema_changes", &[changes(), more_changes()].concat());
}

#[test]
fn the_schema_is_read() {
    check("schema", &schema());
    check("schema_in_transformation", &schema_after(&more_changes()[..more_changes().len() - 1]));
}

#[test]
fn records_and_keys_are_read() {
    let def = table_def();
    let (bytes, key) = (def.shape.from_json(&record()).unwrap(), || {
        def.key_of_record(&def.shape.from_json(&record()).unwrap()).unwrap().into_bytes()
    });
    write_if_asked("record.bin", || bytes.clone());
    write_if_asked("key.bin", key);
    assert_eq!(bytes, fixture("record.bin"));
    assert_eq!(def.shape.to_json(&bytes).unwrap(), record());
    let key = fixture("key.bin");
    assert_eq!(def.key_of_record(&bytes).unwrap().as_bytes(), key);
    assert_eq!(def.key_to_json(&key).unwrap(), json!(["é\0", 300, -0.5]));
}

#[test]
fn changes_of_layouts_and_the_schemas_that_they_leave_are_read() {
    let layout = |version: u32, oldest: u32, more: serde_json::Value| {
        let home = json!({"struct": [{"name": "city", "type": "string"}, {"name": "zip", "type": "u16?"}]});
        let fields = json!([{"name": "id", "type": "uuid"}, {"name": "home", "type": home}, more]);
        let layout = json!({"version": version, "oldest": oldest, "record": "user", "fields": fields});
        std::sync::Arc::new(serde_json::from_value::<Layout>(layout).unwrap())
    };
    let first = layout(1, 1, json!({"name": "score", "type": "u8"}));
    let wider = json!({"name": "points", "type": "u128", "aliases": ["score"], "default": "7"});
    let mut def = TableDef::builder("user").unwrap();
    for field in first.shape(1).fields {
        def = def.field(field.name, field.field_type);
    }
    let def = def
        .key("id")
        .add_index(IndexDef::new("city", IndexOn::Fields(vec!["home.city".into()])))
        .build()
        .unwrap();
    let changes = vec![
        LayoutChange::Create(Box::new(def.clone()), first),
        LayoutChange::Expand(def.name.clone(), layout(2, 1, wider.clone())),
        LayoutChange::Contract(def.name.clone(), layout(2, 2, wider)),
        LayoutChange::Transform(def.name, layout(3, 3, json!({"name": "since", "type": "timestamp?"}))),
    ];
    let mut schemas = vec![Schema::default()];
    for change in &changes {
        schemas.push(schemas.last().unwrap().apply_layout(change).unwrap().unwrap());
    }
    check("../schema-v2/layout_changes", &changes);
    check("../schema-v2/schemas", &schemas);
}

#[test]
fn changed_declarations_leave_the_same_schemas_in_every_build() {
    #[derive(tabularaft_schema::Record, serde::Serialize, serde::Deserialize)]
    #[record(table = "user", copy = "ram", crate = "tabularaft_schema")]
    struct Old {
        #[key]
        id: u8,
        #[index(unique)]
        nick: String,
        fax: u8,
    }
    #[derive(tabularaft_schema::Record, serde::Serialize, serde::Deserialize)]
    #[record(table = "user", version = 2, ttl = "1h", crate = "tabularaft_schema")]
    struct New {
        #[key]
        id: u8,
        #[index]
        nick: String,
        #[expires]
        until: Option<std::time::SystemTime>,
    }

    let new = <New as tabularaft_schema::Record>::declaration();
    let mut changes = Vec::new();
    let mut schemas = vec![Schema::default()];
    for own in [<Old as tabularaft_schema::Record>::declaration(), new, new] {
        let schema = schemas.last().unwrap();
        let expansion = schema.declare(&own.def, &own.declared).unwrap();
        let change = expansion.unwrap_or(LayoutChange::Contract(own.def.name.clone(), own.declared.clone()));
        schemas.push(schema.apply_layout(&change).unwrap().unwrap());
        changes.push(change);
    }
    check("../schema-v3/layout_changes", &changes);
    check("../schema-v3/schemas", &schemas);
}

#[test]
fn a_planned_contraction_leaves_the_same_schema_in_every_build() {
    #[derive(tabularaft_schema::Record, serde::Serialize, serde::Deserialize)]
    #[record(table = "order", crate = "tabularaft_schema")]
    struct Old {
        #[key]
        id: u8,
        fax: u8,
    }
    #[derive(tabularaft_schema::Record, serde::Serialize, serde::Deserialize)]
    #[record(table = "order", version = 2, ttl = "1h", crate = "tabularaft_schema")]
    struct New {
        #[key]
        id: u8,
    }

    let new = <New as tabularaft_schema::Record>::declaration();
    let mut schema = Schema::default();
    for own in [<Old as tabularaft_schema::Record>::declaration(), new] {
        let change = schema.declare(&own.def, &own.declared).unwrap().unwrap();
        schema = schema.apply_layout(&change).unwrap().unwrap();
    }
    let contraction = LayoutChange::Contract(new.def.name.clone(), new.declared.clone());
    let change = schema.plan(&contraction).unwrap().unwrap().into_change();
    let schema = schema.apply_layout(&change).unwrap().unwrap();
    check("../schema-v4/planned_change", &change);
    check("../schema-v4/schema", &schema);
    check("../schema-v4/digest", &schema.digest(schema.table("order").unwrap()));
}
