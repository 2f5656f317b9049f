//! The files of `tools/deploy`, as far as they can be checked without their platforms.

use std::fs;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::UnixDatagram;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tabularaft_processes::has_program;
use tabularaft_tests::binary::store_admin;
use tabularaft_tests::{PATIENCE, skipped_without};

use super::support::{in_tools, succeeds};

fn deployed(name: &str) -> String {
    fs::read_to_string(in_tools("deploy").join(name)).unwrap()
}

/// The command line must be one that the program accepts: with a missing secret file it fails only after that check.
fn assert_is_accepted<'a>(words: impl IntoIterator<Item = &'a str>) {
    // The test takes no fixed port.
    let words: Vec<_> =
        words.into_iter().map(|word| if word == "--http" { "--http=0" } else { word }).collect();
    let output =
        Command::new(store_admin()).args(&words).env("STORE_SECRET_FILE", "/absent/secret").output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(1) && said.contains("No such file"), "{words:?}: {said}");
}

#[test]
fn systemd_accepts_the_unit_and_the_program_its_command() {
    let unit = deployed("tabularaft.service");
    let mut line =
        unit.split("ExecStart=").nth(1).unwrap().replace("\\\n", "").lines().next().unwrap().to_owned();
    for (name, value) in deployed("node.env")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once('='))
    {
        line = line.replace(&format!("${{{name}}}"), value).replace(&format!("${name}"), value);
    }
    assert_is_accepted(line.split_whitespace().skip(1));
    if has_program("systemd-analyze") {
        let (dir, program) = (tempfile::tempdir().unwrap(), store_admin());
        let copy = dir.path().join("tabularaft.service");
        fs::write(&copy, unit.replace("/usr/local/bin/store-admin", program.to_str().unwrap())).unwrap();
        let output =
            Command::new("systemd-analyze").args(["verify", "--man=no"]).arg(&copy).output().unwrap();
        assert!(
            output.status.success() && !String::from_utf8_lossy(&output.stderr).contains("tabularaft"),
            "{output:?}"
        );
    }
}

#[test]
fn a_node_notifies_systemd_in_order_and_logs_its_audit_events_as_json() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("notify");
    check_notifications(&UnixDatagram::bind(&path).unwrap(), path.to_str().unwrap());

    // The folder's name makes the abstract name unique.
    let name = dir.path().to_str().unwrap();
    let socket =
        UnixDatagram::bind_addr(&std::os::unix::net::SocketAddr::from_abstract_name(name).unwrap()).unwrap();
    check_notifications(&socket, &format!("@{name}"));
}

fn check_notifications(socket: &UnixDatagram, address: &str) {
    let mut node = Command::new(store_admin());
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    node.args("node run --name n1@localhost --listen 127.0.0.1:0 --diskless --log-format json".split(' '));
    let node = node
        .env("NOTIFY_SOCKET", address)
        .env_remove("RUST_LOG")
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut messages = std::iter::repeat_with(|| {
        let mut bytes = [0; 1_024];
        socket.recv(&mut bytes).map_or_else(
            |error| error.to_string(),
            |count| String::from_utf8_lossy(&bytes[..count]).trim().to_owned(),
        )
    })
    .filter(|message| !message.starts_with("EXTEND_TIMEOUT_USEC=") && !message.starts_with("STATUS=waiting"));
    let [ready, status] = [(); 2].map(|()| messages.next().unwrap());
    let address = status.split(' ').find_map(|word| word.strip_prefix("listen=")).unwrap_or_default();
    let dropped =
        Command::new(store_admin()).args(["table", "drop", "absent", "--node", address]).output().unwrap();
    let created = Command::new(store_admin())
        .args(["token", "create", "ci", "--role", "read", "--node", address])
        .output()
        .unwrap();
    kill_process(Pid::from_child(&node), Signal::TERM).unwrap();
    assert_eq!([ready, messages.next().unwrap()], ["READY=1", "STOPPING=1"]);
    assert!(
        status.starts_with("STATUS=ready name=n1@localhost")
            && !dropped.status.success()
            && created.status.success()
    );

    let log = String::from_utf8(node.wait_with_output().unwrap().stderr).unwrap();
    let lines: Vec<Value> = log.lines().map(|line| line.parse().expect(line)).collect();
    let audit = lines.iter().rfind(|line| line["target"] == "tabularaft::audit").expect(&log);
    assert_eq!(
        (&audit["who"], &audit["what"]),
        (&json!("default secret"), &json!("token create ci --role read"))
    );
    assert!(!log.contains(String::from_utf8(created.stdout).unwrap().trim()));
}

#[test]
fn the_stateful_set_can_start_all_at_once_and_stops_a_node_safely() {
    if !Command::new("python3")
        .args(["-c", "import yaml"])
        .output()
        .is_ok_and(|output| output.status.success())
    {
        return skipped_without("PyYAML");
    }
    let as_json =
        "import json, sys, yaml; json.dump(list(yaml.safe_load_all(open(sys.argv[1]))), sys.stdout)";
    let documents: Value =
        succeeds(Command::new("python3").args(["-c", as_json]).arg(in_tools("deploy/kubernetes.yaml")))
            .parse()
            .unwrap();
    let [headless, clients, budget, set] = [0, 1, 2, 3].map(|at| &documents[at]["spec"]);
    let (pod, labels) = (&set["template"]["spec"], &set["template"]["metadata"]["labels"]);
    let node = &pod["containers"][0];
    assert_eq!(
        (&set["podManagementPolicy"], &set["serviceName"]),
        (&json!("Parallel"), &documents[0]["metadata"]["name"])
    );
    assert_eq!(
        (&headless["publishNotReadyAddresses"], &headless["clusterIP"]),
        (&json!(true), &json!("None"))
    );
    assert_eq!(
        [&headless["selector"], &clients["selector"], &budget["selector"]["matchLabels"]],
        [labels; 3]
    );
    assert!(budget["maxUnavailable"] == 1 && node["resources"]["limits"]["cpu"].is_null());
    let probes = ["startupProbe", "livenessProbe", "readinessProbe"]
        .map(|probe| node[probe]["httpGet"]["path"].clone());
    assert_eq!(probes, ["/livez", "/livez", "/readyz"]);
    let temporary = node["env"].as_array().unwrap().iter().find(|it| it["name"] == "TMPDIR").unwrap();
    let mounts = node["volumeMounts"].as_array().unwrap();
    assert!(mounts.iter().any(|it| it["mountPath"] == temporary["value"] && it["readOnly"].is_null()));

    let arguments = node["args"].as_array().unwrap().iter().map(|word| word.as_str().unwrap());
    let arguments: Vec<_> = arguments
        .map(|word| word.replace("$(POD)", "tabularaft-0").replace("$(DOMAIN)", "nodes.example"))
        .collect();
    assert_is_accepted(arguments.iter().map(String::as_str));

    let hook = node["lifecycle"]["preStop"]["exec"]["command"].as_array().unwrap();
    assert_is_accepted(hook.iter().skip(1).map(|word| word.as_str().unwrap()));
    // By default the hook serves for 5 s, and then waits for up to an hour.
    assert!(pod["terminationGracePeriodSeconds"].as_u64().unwrap() > 5 + 3_600);
}
