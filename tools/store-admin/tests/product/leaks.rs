//! Records need a credential, and do not enter a log.

use tabularaft_processes::{NodeProcess, assert_says};

const MARK: &str = "zqmark";

#[test]
fn without_a_given_secret_only_programs_with_the_nodes_home_connect() {
    let [home, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut node = NodeProcess::new(1);
    node.variables = ["HOME", "USERPROFILE"].map(|name| (name, home.path().display().to_string())).into();
    node.restart(&[]);
    let list = |home: &std::path::Path| {
        node.command("table list").env("HOME", home).env("USERPROFILE", home).output()
    };

    assert!(list(home.path()).unwrap().status.success());
    let refusal = list(other.path()).unwrap();
    assert_eq!(refusal.status.code(), Some(1));
    assert_says(&String::from_utf8_lossy(&refusal.stderr), &["different default secrets", "secret new"]);
}

#[test]
fn no_failed_command_puts_a_key_or_a_value_into_the_log_the_events_or_the_support_file() {
    let mut node = NodeProcess::new(1);
    node.variables = vec![("RUST_LOG", "tabularaft=trace,store_admin=trace".to_owned())];
    node.restart(&[]);
    for line in [
        "table create user --copy disc --field name:string --field mail:string --field n:u8? --key name",
        "table create one --field name:string --field mail:string --key name --unique-index mail",
        r#"put user {"name":"zqmark-1","mail":"zqmark-mail"}"#,
        r#"put user {"name":"zqmark-2","mail":"zqmark-mail"}"#,
        r#"put one {"name":"zqmark-1","mail":"zqmark-mail"}"#,
        "backup one.backup --table one",
        "delete one zqmark-1",
        r#"put one {"name":"zqmark-2","mail":"zqmark-mail"}"#,
        "delete user --prefix zqmark-9 --yes",
        "delete user --where mail=zqmark-none --yes",
        "restore one.backup --only-absent",
    ] {
        node.done(line);
    }
    std::fs::write(node.dir().join("bad.ndjson"), r#"{"name":"zqmark-4","mail":"zqmark-mail"}"#).unwrap();

    for line in [
        "index add user mail --unique",
        r#"put one {"name":"zqmark-3","mail":"zqmark-mail"}"#,
        r#"put user {"name":"zqmark-3","mail":"m","n":"zqmark"}"#,
        "load one bad.ndjson",
        "restore one.backup --merge",
        "get user zqmark-absent",
        "scan user --where n=zqmark",
        "delete user --where n=zqmark --yes",
        "table transform user --field name:string --field mail:u64 --yes",
        r#"services call nobody method "zqmark""#,
    ] {
        assert!(!node.admin(line).status.success(), "{line}");
    }
    let events = node.await_text("cluster events", "failed");
    node.done("support gather report.json");

    let report = std::fs::read_to_string(node.dir().join("report.json")).unwrap();
    for text in [events, report, node.process().output()] {
        assert!(text.contains("index add user"));
        assert_eq!(Vec::from_iter(text.lines().filter(|line| line.contains(MARK))), [""; 0]);
    }
}
