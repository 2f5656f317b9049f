//! The tables of `docs/reference/records.md`: each row is compiled here, and the page must have exactly these rows.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use serde_json::json;
use tabularaft::table::Layout;
use tabularaft::{ClusterPosition, Node, NodeName, Record};
use uuid::Uuid;

use crate::records::support::{node, record, says, shapes};

const PAGE: &str = include_str!("../../../../docs/reference/records.md");

/// Compares the rows of the table under a heading, without their blanks and their first `free` cells.
fn compare(heading: &str, free: usize, rows: &[String]) {
    let section =
        PAGE.split_once(heading).unwrap().1.lines().skip_while(|line| !line.starts_with("|-")).skip(1);
    let printed = section
        .take_while(|line| line.starts_with('|'))
        .map(|line| line.splitn(free + 2, '|').last().unwrap());
    let plain = |row: &str| row.replace([' ', '\n'], "");
    assert!(
        printed.map(plain).eq(rows.iter().map(|row| plain(row))),
        "the rows under {heading} must be:\n|{}",
        rows.join("\n|")
    );
}

/// Checks every form of the first field of a record, and returns them as cells.
fn forms<R: Record + PartialEq + std::fmt::Debug>(rust: &str, record: &R, is_key: bool) -> String {
    let (layout, bytes) = (Layout::of::<R>(), record.encode().unwrap());
    let (of, json) = (&layout.fields()[0].of, layout.to_json(&bytes).unwrap());
    assert_eq!(&R::decode(&bytes).unwrap(), record, "{rust}");
    assert_eq!(layout.from_json(&json).unwrap(), bytes, "{rust}");
    let value = layout.values(&bytes).unwrap().remove(0);
    let text = of.to_text(&value).unwrap();
    assert_eq!((&of.to_string().parse(), of.parse_text(&text).unwrap()), (&Ok(of.clone()), value), "{rust}");
    assert_eq!(R::table_def().key_of_record(&bytes).unwrap(), record.key(), "{rust}");
    let hex: String = bytes[..bytes.len() - 1].iter().map(|byte| format!("{byte:02x}")).collect();
    let hex = if hex.len() > 64 { format!("{}…", &hex[..16]) } else { hex };
    let json = json["value"].to_string();
    let text = if text == json { "as JSON".to_owned() } else { format!("`{text}`") };
    format!(" `{rust}` | `{of}` | `{json}` | {text} | {} | `{hex}` |", if is_key { "yes" } else { "no" })
}

/// A type that is given with a greater value is a key and has an index.
macro_rules! types {
    ($($(#[$attribute:meta])? $rust:ty = $value:expr $(=> $greater:expr)?;)+) => {
        [$(types!(@row $(#[$attribute])? $rust = $value $(=> $greater)?)),+]
    };
    (@row $rust:ty = $value:expr => $greater:expr) => {{
        record!(Row(table = "row") { #[key] #[index] value: $rust, end: bool });
        let row = Row { value: $value, end: true };
        assert!(row.key() < Row { value: $greater, end: true }.key(), stringify!($rust));
        forms(stringify!($rust), &row, true)
    }};
    (@row $(#[$attribute:meta])? $rust:ty = $value:expr) => {{
        record!(Row(table = "row") { $(#[$attribute])? value: $rust, #[key] end: bool });
        forms(concat!($("#[", stringify!($attribute), "] ",)? stringify!($rust)), &Row { value: $value, end: true }, false)
    }};
}

shapes! {
    struct UserId(u64);
    #[serde(rename_all = "snake_case")]
    enum Plan { Free, PayAsYouGo }
    enum Body { Empty, Text(String), Image { width: u16 } }
    struct Home { city: String, zip: Option<u32> }
}

#[test]
fn each_type_has_the_forms_and_the_bytes_of_its_row() {
    fn parsed<T: std::str::FromStr<Err: std::fmt::Debug>>(text: &str) -> T {
        text.parse().unwrap()
    }
    let (noon, later) = ("2026-03-01T12:00:00.5Z", "2026-03-01T12:00:01Z");
    let position = |index: u64| parsed(&format!("0-0000-{index:016x}-{:016x}-{:032x}", 1, 2));
    let since_1970 = Duration::from_millis(1_772_366_400_500);
    let rows = types! {
        bool = false => true;
        u8 = 200 => 201;
        u16 = 255 => 256;
        u32 = 300 => u32::MAX;
        u64 = 300 => u64::MAX;
        usize = 300 => 301;
        u128 = 300 => u128::MAX;
        i8 = -2 => 1;
        i16 = -2 => -1;
        i32 = -2 => 0;
        i64 = -2 => i64::MAX;
        i128 = -2 => 1;
        NonZeroU32 = NonZeroU32::MIN => NonZeroU32::MAX;
        f32 = 0.1 => 0.2;
        f64 = -1.5 => -1.0;
        char = 'é' => '€';
        String = "ann".into() => "anna".into();
        Arc<str> = "ann".into() => "b".into();
        Vec<u8> = vec![1, 2] => vec![2];
        [u8; 2] = [1, 2] => [2, 0];
        Uuid = parsed("67e55044-10b1-426f-9247-bb680e5fe0c8") => Uuid::max();
        Duration = Duration::from_millis(1_500) => Duration::from_secs(256);
        SystemTime = SystemTime::UNIX_EPOCH + since_1970 => SystemTime::UNIX_EPOCH + 2 * since_1970;
        chrono::DateTime<chrono::Utc> = parsed(noon) => parsed(later);
        chrono::NaiveDate = parsed("2026-03-01") => parsed("2026-10-01");
        jiff::Timestamp = parsed(noon) => parsed(later);
        time::OffsetDateTime = time::OffsetDateTime::UNIX_EPOCH + since_1970 => time::OffsetDateTime::UNIX_EPOCH + 2 * since_1970;
        IpAddr = parsed("10.0.0.2") => parsed("::1");
        Ipv4Addr = parsed("10.0.0.2") => parsed("10.0.0.10");
        Ipv6Addr = parsed("::1") => parsed("::2");
        SocketAddr = parsed("10.0.0.2:80") => parsed("10.0.0.2:443");
        NodeName = parsed("a@h") => parsed("b@h");
        ClusterPosition = position(9) => position(16);
        Option<u8> = None => Some(0);
        Box<u8> = Box::new(7);
        UserId = UserId(7) => UserId(300);
        Plan = Plan::Free => Plan::PayAsYouGo;
        Body = Body::Image { width: 64 };
        Home = Home { city: "Zug".into(), zip: None };
        (u8, String) = (1, "a".into());
        Vec<u16> = vec![2, 1];
        VecDeque<u16> = [2, 1].into();
        [u16; 2] = [2, 1];
        BTreeSet<u16> = [2, 1].into();
        HashSet<u16> = [2, 1].into();
        BTreeMap<String, u8> = [("a".into(), 1)].into();
        HashMap<u16, bool> = [(300, true), (2, false)].into();
        BTreeMap<(u8, u8), bool> = [((1, 2), true)].into();
        serde_json::Value = json!({"a": [1]});
        #[record(serde)] PathBuf = "/etc".into();
    };
    compare("## Types", 0, &rows);
}

#[test]
fn the_attributes_of_serde_mean_what_they_mean_to_serde() {
    #[derive(Record, serde::Serialize, serde::Deserialize, Debug, PartialEq)]
    #[record(table = "row")]
    #[serde(rename_all = "camelCase")]
    struct Row {
        #[key]
        user_id: u8,
        #[serde(skip)]
        cache: Vec<PathBuf>,
        #[serde(default = "three", alias = "tries")]
        max_tries: u8,
    }
    fn three() -> u8 {
        3
    }
    let (layout, row) = (Layout::of::<Row>(), Row { user_id: 1, cache: vec!["a".into()], max_tries: 3 });
    assert_eq!(layout.to_json(&row.encode().unwrap()).unwrap(), serde_json::to_value(&row).unwrap());
    for json in [json!({"userId": 1}), json!({"userId": 1, "tries": 5})] {
        assert_eq!(
            Row::decode(&layout.from_json(&json).unwrap()).unwrap(),
            serde_json::from_value(json).unwrap()
        );
    }
}

/// Stores a record of the first version, starts the second, and returns what that reads.
async fn outcome<Old: Record + PartialEq + std::fmt::Debug, New: Record>(
    node: &Node,
    stored: &str,
) -> String {
    let old: Old = serde_json::from_str(&stored.replacen('{', r#"{"id":1,"#, 1).replace(",}", "}")).unwrap();
    node.create_table::<Old>().await.unwrap();
    let olds = node.table::<Old>().unwrap();
    olds.insert(&old).await.unwrap();
    let outcome = match node.create_table::<New>().await {
        Ok(()) => {
            let news = node.table::<New>().unwrap();
            let new = news.iter().unwrap().next().unwrap().unwrap();
            news.insert(&new).await.unwrap();
            let mut json = serde_json::to_value(&new).unwrap();
            json.as_object_mut().unwrap().shift_remove("id");
            format!("`{json}`")
        }
        Err(error) => {
            says(&error, &["migration"]);
            let text = error.to_string();
            let first_advice = text.split("if the records may be lost").next().unwrap();
            assert!(!first_advice.contains("drop"), "{error}");
            "needs a migration".to_owned()
        }
    };
    assert_eq!(olds.iter().unwrap().next().unwrap().unwrap(), old);
    node.drop_table(olds.name()).await.unwrap();
    outcome
}

shapes! {
    enum Two { A, B }
    enum Three { C, A, B }
    enum Renamed { #[serde(alias = "A")] Z, B }
    struct Inner { a: u8 }
    struct Grown { b: Option<u8>, a: u16 }
}

#[tokio::test]
async fn each_change_of_a_struct_has_the_outcome_of_its_row() {
    macro_rules! changes {
        ($({$($old:tt)*} => {$($new:tt)*} $stored:literal;)+) => {[$({
            record!(Old(table = "row") { #[key] id: u8, $($old)* });
            record!(New(table = "row", version = 2) { #[key] id: u8, $($new)* });
            // A node of its own, since a node declares the record types of earlier rows again for a new table.
            let outcome = outcome::<Old, New>(&node().await, $stored).await;
            format!(" `{}` | `{}` | `{}` | {outcome} |", stringify!($($old)*), stringify!($($new)*), $stored)
        }),+]};
    }
    let rows = changes! {
        { a: u8 } => { a: u8, b: Option<u8> } r#"{"a":1}"#;
        { a: u8 } => { a: u8, #[serde(default)] b: bool } r#"{"a":1}"#;
        { a: u8 } => { a: u8, b: Vec<String> } r#"{"a":1}"#;
        { a: u8, b: u8 } => { a: u8 } r#"{"a":1,"b":2}"#;
        { a: u8 } => { #[serde(alias = "a")] b: u8 } r#"{"a":1}"#;
        { a: u8, b: u8 } => { b: u8, a: u8 } r#"{"a":1,"b":2}"#;
        { a: u8 } => { a: u64 } r#"{"a":1}"#;
        { a: u32 } => { a: i64 } r#"{"a":1}"#;
        { a: f32 } => { a: f64 } r#"{"a":1.5}"#;
        { a: u8 } => { a: Option<u8> } r#"{"a":1}"#;
        { a: u8 } => { #[index] a: u8 } r#"{"a":1}"#;
        { a: Two } => { a: Three } r#"{"a":"A"}"#;
        { a: Two } => { a: Renamed } r#"{"a":"A"}"#;
        { a: Vec<Inner> } => { a: Vec<Grown> } r#"{"a":[{"a":1}]}"#;
        { a: u8 } => { a: u8, b: u8 } r#"{"a":1}"#;
        { a: u64 } => { a: u8 } r#"{"a":1}"#;
        { a: Option<u8> } => { a: u8 } r#"{"a":1}"#;
        { a: u8 } => { a: String } r#"{"a":1}"#;
        { a: Three } => { a: Two } r#"{"a":"A"}"#;
    };
    compare("## Changes of a struct", 1, &rows);
}
