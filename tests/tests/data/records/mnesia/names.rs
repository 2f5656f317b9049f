//! The printed structs compile and declare their tables, whatever the tables and the fields are called.

use serde::{Deserialize, Serialize};
use tabularaft::Record;

use crate::records::mnesia::script::Backup;
use crate::records::support::{def_of, says};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "a-b", kind = "set", copy = "disc")]
struct AB {
    #[key]
    k: i64,
    v: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "a_b", kind = "set", copy = "disc")]
struct AB2 {
    #[key]
    k: i64,
    v: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "a_b2", kind = "set", copy = "disc")]
struct AB22 {
    #[key]
    k: i64,
    v: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "_2fa", kind = "set", copy = "disc")]
struct Table2fa {
    #[key]
    k: i64,
    v: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "box", kind = "set", copy = "disc")]
struct Box {
    #[key]
    k: i64,
    v: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "result", kind = "set", copy = "disc")]
struct Result {
    #[key]
    k: i64,
    v: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "self", kind = "set", copy = "disc")]
struct SelfRow {
    #[key]
    k: i64,
    v: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "serialize", kind = "set", copy = "disc")]
struct SerializeRow {
    #[key]
    k: i64,
    v: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "record", kind = "set", copy = "disc")]
struct RecordRow {
    #[key]
    k: i64,
    v: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "vec", kind = "set", copy = "disc")]
struct VecRow {
    #[key]
    k: i64,
    v: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "option", kind = "set", copy = "disc")]
#[record(index(name = "try_it", fields(try_it_1)))]
struct OptionRow {
    #[key]
    place_12: i64,
    #[key]
    place_2: i64,
    place_1: Option<String>,
    admin_2: bool,
    admin_: i64,
    try_it_1: i64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "string", kind = "set", copy = "disc")]
struct StringRow {
    #[key]
    #[serde(rename = "self")]
    self_2: i64,
    self_: i64,
    #[index]
    #[serde(rename = "super")]
    super_: i64,
    #[serde(rename = "crate")]
    crate_: i64,
    #[index]
    r#abstract: i64,
    r#true: i64,
    #[serde(rename = "_")]
    __: i64,
    r#typeof: i64,
}

#[tokio::test(flavor = "multi_thread")]
async fn keywords_and_names_that_would_be_equal_give_the_structs_of_this_file() {
    let Some(backup) = Backup::after(
        r#"table(string, [self, self_, super, crate, abstract, true, '_', typeof], [{index, [super, abstract]}], [lists:seq(1, 8)]),
           table(option, [place, place_1, 'admin?', admin_, try_it], [{index, [try_it]}], [[{1, 2}, undefined, true, 1, {1}]]),
           [table(Name, [k, v], [], [[1, [<<"a">>]]]) || Name <- [vec, record, serialize, self, result, box, '2fa', 'a b', a_b, 'a-b']]"#,
    ) else {
        return;
    };
    let declared = [
        AB::table_def(),
        AB2::table_def(),
        AB22::table_def(),
        Table2fa::table_def(),
        Box::table_def(),
        Result::table_def(),
        SelfRow::table_def(),
        SerializeRow::table_def(),
        RecordRow::table_def(),
        VecRow::table_def(),
        OptionRow::table_def(),
        StringRow::table_def(),
    ];

    let [structs, said] = backup.export("").unwrap();
    let known = structs.trim().split("\n\n").filter(|text| include_str!("names.rs").contains(text));
    assert_eq!(known.count(), declared.len(), "{structs}");
    says(said, &["'a b': it gets the name a_b2", "field 'admin?' gets the name admin_2"]);

    let node = backup.loaded().await;
    for table in declared {
        assert_eq!(*def_of(&node, table.name.as_str()), table);
    }
    assert_eq!(node.table::<StringRow>().unwrap().get(1).unwrap().unwrap().super_, 3);
}
