//! `store-admin` on tables with logical types.

use std::fs;

use serde_json::json;

use crate::records::support::{Admin, node, record, says};

const CREATE: &str = "table create visit --kind ordered-set --copy ram --field page:string --field at:timestamp \
    --field how:enum<link,search> --field from:struct<city:string,zip:u16?> --field seconds:f32? --key page --key at --index from.city";

const VISITS: &str = "\u{feff}Page;At;How;From;Seconds\r\n\
    =home;2026-03-01T12:00:00Z;link;\"{\"\"city\"\":\"\"Bern\"\"}\";1,5\r\n\
    ;;;;\r\n\
    shop;2026-03-01T13:00:00+02:00;search;\"{\"\"city\"\":\"\"Zug\"\",\"\"zip\"\":6300}\";\r\n\
    shop;2026-03-02T00:00:00Z;link;\"{\"\"city\"\":\"\"Bern\"\"}\";20\r\n";

#[tokio::test(flavor = "multi_thread")]
async fn a_spreadsheet_is_loaded_searched_deleted_from_and_dumped() {
    let (node, dir) = (node().await, tempfile::tempdir().unwrap());
    let (admin, file) = (Admin::of(&node), |name: &str| dir.path().join(name).display().to_string());
    admin.line(CREATE);
    fs::write(file("visits.csv"), VISITS).unwrap();
    assert_eq!(admin.done(&["load", "visit", &file("visits.csv")]), "wrote 3 records to visit\n");
    let shop = json!({"page": "shop", "at": "2026-03-01T11:00:00Z", "how": "search", "from": {"city": "Zug", "zip": 6300}, "seconds": null});
    assert_eq!(admin.records(&["get", "visit", r#"["shop","2026-03-01T11:00:00Z"]"#]), [shop]);

    for (conditions, count) in [
        ("at>=2026-03-01T12:00:00Z", 2),
        ("seconds<20", 1),
        ("seconds!=20", 2),
        ("from.zip=6300", 1),
        ("how>link", 1),
        ("from.city=Bern --where seconds>1.5", 1),
    ] {
        assert_eq!(
            admin.line(&format!("scan visit --count --where {conditions}")),
            format!("{count}\n"),
            "{conditions}"
        );
    }
    says(admin.line("scan visit --where from.city=Bern --explain"), &["index from.city"]);
    admin.line("index add visit both --on how,from.zip");
    says(admin.line("scan visit --where how=search --where from.zip=6300 --explain"), &["index both"]);
    assert_eq!(
        admin.line("scan visit --where seconds>2 --limit 1 --fields page,from.city"),
        "{\"page\":\"shop\",\"from.city\":\"Bern\"}\n"
    );
    assert_eq!(
        admin.line("scan visit --limit 1 --fields page,seconds --format csv"),
        "page,seconds\r\n'=home,1.5\r\n"
    );
    says(admin.refused(&["scan", "visit", "--where", r#"from<{"city":"a"}"#]), &["no order"]);
    says(admin.refused(&["scan", "visit", "--fields", "form"]), &["`form`", "from"]);

    let all = admin.line("scan visit");
    admin.done(&["dump", "visit", &file("lines.csv"), "--format", "ndjson"]);
    assert_eq!(fs::read_to_string(file("lines.csv")).unwrap(), all);
    for (name, format) in [("out.csv", "csv"), ("out.json", "json")] {
        admin.done(&["dump", "visit", &file(name), "--format", format]);
        assert_eq!(
            admin.line(r#"delete visit --from ["shop","2026-03-01T12:00:00Z"] --yes"#),
            "deleted 1 record\n"
        );
        assert_eq!(admin.line("delete visit --prefix = --yes"), "deleted 1 record\n");
        admin.done(&["load", "visit", &file(name)]);
        assert_eq!(admin.line("scan visit"), all);
    }
    fs::write(file("bad.json"), r#"[{"page": "a"}]"#).unwrap();
    says(admin.refused(&["load", "visit", &file("bad.json")]), &["item 1", "`at`"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_definition_keeps_its_logical_types_through_a_file() {
    let (node, dir) = (node().await, tempfile::tempdir().unwrap());
    let (admin, file) = (Admin::of(&node), dir.path().join("visit.json"));
    admin.line(CREATE);
    admin.line("table transform visit --add id:uuid?");
    let definition = admin.line("table info visit --definition");
    fs::write(&file, &definition).unwrap();
    admin.line("table drop visit --yes");
    admin.done(&["table", "create", "--from-json", file.to_str().unwrap()]);
    assert_eq!(admin.line("table info visit --definition"), definition);
    says(admin.line("table info visit"), &["enum<link,search>", "uuid?", "timestamp"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transformation_warns_with_the_members_whose_programs_it_breaks() {
    record!(User(table = "user") { #[key] id: u64, fax: String });
    let node = node().await;
    node.create_table::<User>().await.unwrap();
    let admin = Admin::of(&node);
    says(admin.line("table info user"), &["version 1 on n1@localhost"]);
    let transformed = admin.run(&["table", "transform", "user", "--drop", "fax", "--yes"]);
    assert!(transformed.status.success());
    says(String::from_utf8_lossy(&transformed.stderr), &["warning", "n1@localhost"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transformation_widens_numbers_and_keeps_their_values() {
    let node = node().await;
    let admin = Admin::of(&node);
    admin.line("table create item --field id:u64 --field price:f32 --field stock:u8 --key id");

    admin.line(r#"put item {"id":1,"price":1.5,"stock":255}"#);

    admin.line("table transform item --field id:u64 --field price:f64 --field stock:u16");
    says(admin.line("table info item"), &["f64", "u16"]);
    says(admin.line("get item 1"), &[r#"{"id":1,"price":1.5,"stock":255}"#]);
}

/// Runs a command on a terminal, on which the answer is typed. Returns whether it has succeeded.
fn on_terminal(admin: &Admin, line: &str, answer: &str) -> bool {
    use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
    let keyboard = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
    grantpt(&keyboard).and_then(|()| unlockpt(&keyboard)).unwrap();
    let flags = rustix::fs::OFlags::RDWR | rustix::fs::OFlags::NOCTTY;
    let terminal =
        rustix::fs::open(ptsname(&keyboard, Vec::new()).unwrap(), flags, rustix::fs::Mode::empty()).unwrap();
    rustix::io::write(&keyboard, answer.as_bytes()).unwrap();
    let mut command = std::process::Command::new(tabularaft_tests::binary::store_admin());
    command.args(["--node", &admin.0]).args(line.split(' '));
    command.stdin(terminal.try_clone().unwrap()).stdout(terminal.try_clone().unwrap()).stderr(terminal);
    command.status().unwrap().success()
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_that_delete_data_ask_on_a_terminal() {
    let node = node().await;
    let admin = Admin::of(&node);
    for line in ["table drop t", "table clear t", "table transform t --drop b", "delete t --from 0"] {
        for (flag, answer, is_done) in [("", "\n", false), ("", "y\n", true), (" --yes", "n\n", true)] {
            admin.line("table create t --kind ordered-set --copy ram --field a:u64 --field b:u64 --key a");
            admin.line(r#"put t {"a":1,"b":2}"#);
            assert_eq!(on_terminal(&admin, &format!("{line}{flag}"), answer), is_done, "{line}{flag}");
            assert_eq!(admin.run(&["scan", "t"]).stdout != b"{\"a\":1,\"b\":2}\n", is_done, "{line}{flag}");
            admin.run(&["table", "drop", "t", "--yes"]);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_names_the_options_that_a_file_needs_and_its_repeated_keys() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("sales.tsv").display().to_string();
    std::fs::write(&file, "id\tamount\tRemark\n2\t7\tx\n1,000\t1,250\ty\n2\t12.5\tz\n").unwrap();
    let node = node().await;
    let admin = Admin::of(&node);
    admin.line("table create sale --kind ordered-set --copy ram --field id:u64 --field amount:f64 --key id");
    let load = ["load", "sale", &file, "--skip-column", "remark", "--decimal-mark", "point"];
    says(admin.refused(&load[..3]), &["line 1", "--skip-column"]);
    says(admin.refused(&load[..5]), &["line 3", "--decimal-mark"]);
    says(admin.refused(&load), &["line 4", "--keep-last"]);
    assert!(admin.run(&[&load[..], &["--keep-last"]].concat()).status.success());
    assert_eq!(admin.line("scan sale --format csv").replace('\r', ""), "id,amount\n2,12.5\n1000,1250.0\n");
}
