//! `config`, `completion`, `--version`, `--help` and `cluster status --watch`.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use tabularaft_processes::NodeProcess;
use tabularaft_tests::binary::store_admin;

/// The exit code and all output.
fn run(arguments: &[&str]) -> (i32, String) {
    let output = Command::new(store_admin()).args(arguments).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn config_shows_where_each_value_is_from_and_names_a_wrong_one() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap();
    std::fs::write(path, "election_ms = 3000\nvoters_max = 5\n[discovery]\nform = \"never\"\n").unwrap();
    let shown: Value =
        run(&["config", "show", path, "--json", "--discovery", "static:a:1", "--form", "first-seed"])
            .1
            .parse()
            .unwrap();
    assert_eq!(shown["election_ms"], json!({ "value": 3000, "source": "file" }));
    assert_eq!(shown["voters_max"], json!({ "value": 5, "source": "file" }));
    assert_eq!(shown["lock_lease_ms"], json!({ "value": 12_000, "source": "default" }));
    assert_eq!(shown["discovery.form"], json!({ "value": "first-seed", "source": "flag" }));
    assert_eq!(run(&["config", "check", path]), (0, format!("{path} is valid\n")));
    for (text, fault) in [
        ("\nelecton_ms = 1", "line 2"),
        ("election_ms = 1", "heartbeat_ms"),
        ("discovery.strategy = \"dns\"", "dns"),
    ] {
        std::fs::write(path, text).unwrap();
        let (code, said) = run(&["config", "check", path]);
        assert!(code == 1 && said.contains(fault) && said.contains(path), "{text}: {said}");
    }
}

#[test]
fn help_has_the_global_flags_apart_and_examples_and_the_version_has_the_commit() {
    let help = run(&["token", "create", "--help"]).1;
    let at = ["  --role <ROLE>", "Global options:", "--node", "Examples:\n  store-admin token create"]
        .map(|text| help.rfind(text));
    assert!(at.is_sorted() && at[0].is_some(), "{help}");
    let version = run(&["--version"]).1;
    let commit = version.split(['(', ',', ')']).nth(1).unwrap();
    let is_in_git =
        Command::new("git").args(["rev-parse", "HEAD"]).output().is_ok_and(|output| output.status.success());
    assert!(
        !is_in_git || (commit.len() >= 12 && commit.bytes().all(|byte| byte.is_ascii_hexdigit())),
        "{version}"
    );
}

#[test]
fn bash_completes_commands() {
    let ask = r#"eval "$("$0" completion bash)"; COMP_WORDS=(store-admin token rev); COMP_CWORD=2
                 "$(complete -p store-admin | awk '{print $(NF-1)}')" store-admin rev token; echo "${COMPREPLY[@]}""#;
    let output = Command::new("bash").args(["-c", ask]).arg(store_admin()).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "revoke\n", "{output:?}");
}

#[test]
fn a_watched_status_outlasts_its_node() {
    let mut node = NodeProcess::launch("n1@localhost", &[]);
    let mut watch = Command::new(store_admin());
    watch.args(["cluster", "status", "--watch", "0.05", "--json", "--timeout", "5", "--node", &node.address]);
    let mut watch = watch.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(watch.stdout.take().unwrap())
        .lines()
        .map(|line| line.unwrap().parse::<Value>().unwrap());
    assert_eq!(lines.nth(1).unwrap()["node"], "n1@localhost");
    node.kill();
    assert!(lines.any(|line| line["error"].is_string()));
    drop(lines);
    assert!(watch.wait().unwrap().success(), "a closed pipe ends it");
}
