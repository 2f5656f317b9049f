//! `store-admin load`: several batches are sent at once, without an effect on the outcome.

use std::fmt::Write as _;

use tabularaft_processes::{NodeProcess, assert_says};

const LINES: u64 = 9_000;

fn line(lines: &mut String, name: &str, size: u64) {
    writeln!(lines, r#"{{"name":"{name}","size":{size}}}"#).unwrap();
}

#[test]
fn lines_with_one_key_keep_their_order_and_a_late_bad_line_stops_all_writes() {
    let dir = tempfile::tempdir().unwrap();
    let node = NodeProcess::launch("n1@127.0.0.1", &[]);
    let fields = ["--field", "name:string", "--field", "size:u64", "--key", "name"];
    for (table, kind) in [("fruit", "set"), ("basket", "bag")] {
        node.done(&[&["table", "create", table, "--kind", kind, "--copy", "ram"], &fields[..]].concat());
    }
    let file = dir.path().join("lines");
    let (path, mut lines) = (file.to_str().unwrap(), String::new());
    for number in 0..LINES {
        // Some keys come in every batch, some in every other, and most once.
        match number % 100 {
            0 => line(&mut lines, "often", number),
            1 => line(&mut lines, &format!("seldom {}", number / 2_000 % 2), number),
            _ => line(&mut lines, &format!("once {number}"), number),
        }
    }
    std::fs::write(&file, &lines).unwrap();
    assert_says(
        &node.refused(&["load", "fruit", path]),
        &["line 101 (and", "line 1 has the same key", "--keep-last"],
    );
    assert_eq!(node.done(&["load", "fruit", path, "--keep-last"]), "wrote 9,000 records to fruit\n");
    assert!(node.done(&["get", "fruit", "often"]).contains("8900"));
    assert!(node.done(&["get", "fruit", "seldom 0"]).contains("8901"));
    assert!(node.done(&["get", "fruit", "seldom 1"]).contains("7901"));
    node.done(&["load", "basket", path]);
    assert_eq!(node.done(&["get", "basket", "often"]).lines().count(), 90);

    // Line 10,005 is bad.
    for number in 0..2_000 {
        match number {
            1_004 => lines.push_str("{\"name\":7}\n"),
            _ => line(&mut lines, &format!("late {number}"), number),
        }
    }
    std::fs::write(&file, &lines).unwrap();
    assert_says(
        &node.refused(&["load", "fruit", path, "--keep-last"]),
        &["line 10005", "nothing was written"],
    );
    node.refused(&["get", "fruit", "late 0"]);

    // The node rejects what the table does not accept.
    node.done(&["table", "set", "fruit", "--records-max", "9000"]);
    let others: String = lines.lines().take(9_000).map(|line| line.replace("once", "new") + "\n").collect();
    std::fs::write(&file, others).unwrap();
    let why = node.refused(&["load", "fruit", path, "--keep-last"]);
    assert!(why.contains(" line ") && why.contains("is full") && why.contains("written"), "{why}");
}

#[test]
fn a_line_that_the_node_refuses_is_named_with_the_lines_that_are_in_the_table() {
    let dir = tempfile::tempdir().unwrap();
    let node = NodeProcess::launch("n1@localhost", &[]);
    let create = "table create u --kind set --copy ram --field k:u64 --field v:u64 --key k --unique-index v";
    node.done(&create.split(' ').collect::<Vec<_>>());
    let line = |k: u64| format!("{{\"k\":{k},\"v\":{}}}\n", if k == 1_501 { 1_003 } else { k });
    let file = dir.path().join("lines");
    std::fs::write(&file, (1..=2_000).map(line).collect::<String>()).unwrap();
    let why = node.refused(&["load", "u", file.to_str().unwrap()]);
    assert!(
        why.contains(" line 1501: ") && why.ends_with("written: 1,500 records of lines 1 to 1500\n"),
        "{why}"
    );
    assert_eq!(node.done(&["scan", "u"]).lines().count(), 1_500);
}

#[test]
fn a_missing_word_and_an_apostrophe_are_reported_with_the_flags_that_help() {
    let dir = tempfile::tempdir().unwrap();
    let node = NodeProcess::launch("n1@localhost", &[]);
    node.done("table create t --kind ordered-set --copy ram --field k:u64 --field phone:string? --key k");
    let file = dir.path().join("export").display().to_string();
    std::fs::write(&file, "k\tphone\n1\t+41 79\n2\tNULL\n3\t@ann\n").unwrap();
    let printed = |line: &[&str]| {
        let output = node.admin(line);
        assert!(output.status.success(), "{output:?}");
        (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
    };

    let load = ["load", "t", &file, "--escaped-tsv", "--missing", "NULL"];
    assert_says(&node.refused(&load[..4]), &["NULL", "line 3", "--missing NULL"]);
    assert_eq!(printed(&load).1, "");

    for command in ["dump", "scan"] {
        let line = [command, "t", "--format", "csv", "--plain-text"];
        let (marked, warning) = printed(&line[..4]);
        assert_eq!(marked, "k,phone\r\n1,'+41 79\r\n2,\r\n3,'@ann\r\n");
        assert_says(&warning, &["warning: 2 cells", "--plain-text"]);
        assert_eq!(printed(&line), (marked.replace('\'', ""), String::new()));
    }
}

#[test]
fn each_command_reads_utf_16_and_takes_the_encoding_that_its_refusal_names() {
    let dir = tempfile::tempdir().unwrap();
    let node = NodeProcess::launch("n1@localhost", &[]);
    node.done("table create t --kind set --copy ram --field city:string --key city");
    node.done(&["put", "t", r#"{"city":"Zürich"}"#]);
    let file = dir.path().join("saved").display().to_string();
    node.done("table create u --kind set --copy ram --field k:u64 --field city:enum<Zürich,Bern> --key k");
    let definition = node.done("table info u --definition");
    node.done("table drop u --yes");

    for (command, text) in [
        (&["load", "t"][..], "city\nZürich\n".to_owned()),
        (&["load", "--replace", "--all"], node.done("dump --all")),
        (&["table", "create", "--from-json"], definition),
        (&["config", "check"], "# Zürich\nvoter = true\n".to_owned()),
    ] {
        let line = [command, &[&file]].concat();
        let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(&file, utf16).unwrap();
        node.done(&line);

        std::fs::write(&file, text.chars().map(|letter| letter as u8).collect::<Vec<_>>()).unwrap();
        assert_says(&node.refused(&line), &["is not UTF-8 text", "--encoding windows-1252"]);
        assert_says(&node.refused(&[&line[..], &["--encoding", "utf-8"]].concat()), &["no text in UTF-8"]);
        node.done(&[&line[..], &["--encoding", "windows-1252"]].concat());
    }
    assert_eq!(node.done("scan t"), "{\"city\":\"Zürich\"}\n");
}

#[test]
fn the_name_of_a_dump_chooses_its_format() {
    let dir = tempfile::tempdir().unwrap();
    let node = NodeProcess::launch("n1@localhost", &[]);
    node.done("table create t --kind set --copy ram --field k:u64 --key k");
    node.done(&["put", "t", r#"{"k":1}"#]);

    for (name, start) in [("t.CSV", "\u{feff}k\r\n"), ("t.json", "[\n"), ("t.jsonl", "{"), ("t", "{")] {
        let file = dir.path().join(name).display().to_string();
        node.done(&["dump", "t", &file]);
        assert!(std::fs::read_to_string(&file).unwrap().starts_with(start), "{name}");
        assert_eq!(node.done(&["load", "t", &file]), "wrote 1 record to t\n");
    }

    node.done("table create blank --kind set --copy ram --field k:u64? --key k");
    node.done(&["put", "blank", "{}"]);
    assert_says(&node.refused("dump blank --format csv"), &["blank row", "JSON"]);

    let workbook = dir.path().join("t.xlsx");
    assert!(!node.admin(&["dump", "t", workbook.to_str().unwrap()]).status.success());
    assert!(!workbook.try_exists().unwrap());
}
