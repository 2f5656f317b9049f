//! A node runs as a service user, and root or a third user works on its data directory.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use tabularaft_processes::{NodeProcess, assert_says, await_ready, create_table, skipped_without};

const ROOT: u32 = 0;
const SERVICE: u32 = 61_001;
const STRANGER: u32 = 61_002;
/// The group of both users.
const GROUP: u32 = 61_000;

/// A node that has never run, with an empty data directory of the service user. `None` without root.
fn service_node(number: usize) -> Option<NodeProcess> {
    let mut node = NodeProcess::new(number);
    fs::create_dir(&node.data_dir).unwrap();
    if chown(&node.data_dir, Some(SERVICE), Some(GROUP)).is_err() {
        skipped_without("right to act as another user (root has it)");
        return None;
    }
    set_mode(&node.data_dir, 0o700);

    // The checkout may be closed to other users. A copy by this process could still be open in a child at its start.
    let program = node.dir().join("store-admin");
    if fs::hard_link(&node.program, &program).is_err() {
        assert!(Command::new("cp").arg(&node.program).arg(&program).status().unwrap().success());
    }
    set_mode(node.dir(), 0o755);
    (node.program, node.operator) = (program.clone(), program);

    act_as(&mut node, SERVICE);
    Some(node)
}

/// A running node of root. Programs of two users need a given secret.
fn peer_of(node: &mut NodeProcess) -> NodeProcess {
    let (mut peer, secret) = (NodeProcess::new(1), node.dir().join("secret"));
    peer.done(&format!("secret new {}", secret.display()));
    chown(&secret, Some(SERVICE), Some(GROUP)).unwrap();
    (node.secret_file, peer.secret_file) = (Some(secret.clone()), Some(secret));
    start(&mut peer);
    peer
}

/// Chooses the user of the node's next start, and of the commands.
fn act_as(node: &mut NodeProcess, user: u32) {
    let group = if user == ROOT { ROOT } else { GROUP };
    let line = format!("setpriv --reuid {user} --regid {group} --clear-groups");
    node.runner = line.split(' ').map(str::to_owned).collect();
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

fn start(node: &mut NodeProcess) {
    node.start();
    await_ready(std::slice::from_ref(node));
}

/// Leaves a stopped node with one record.
fn fill(node: &mut NodeProcess) {
    start(node);
    create_table(node);
    node.done(r#"put item {"id":7}"#);
    node.stop();
}

fn recovery(node: &NodeProcess) -> String {
    format!("recover --data-dir data --keep {} --yes", node.name)
}

/// The user, the group and the content of a folder and of all below it.
fn tree(path: &Path) -> BTreeMap<PathBuf, (u32, u32, Vec<u8>)> {
    let found = fs::metadata(path).unwrap();
    let content = if found.is_file() { fs::read(path).unwrap() } else { Vec::new() };
    let below = fs::read_dir(path).into_iter().flatten().flat_map(|entry| tree(&entry.unwrap().path()));
    below.chain([(path.to_owned(), (found.uid(), found.gid(), content))]).collect()
}

#[track_caller]
fn assert_service_owns_all_and_starts(node: &mut NodeProcess) {
    for (path, (user, group, _)) in tree(&node.data_dir) {
        assert!(path == node.data_dir || (user, group) == (SERVICE, GROUP), "{path:?} is {user}:{group}");
        assert!(!path.to_string_lossy().contains("/.new-"), "{path:?} is left");
    }

    act_as(node, SERVICE);
    start(node);
    node.until_done("get item 7");
}

#[test]
fn a_node_starts_after_root_has_saved_and_recovered_its_directory() {
    let Some(mut node) = service_node(1) else { return };
    fill(&mut node);

    act_as(&mut node, ROOT);
    node.done("backup all.backup --data-dir data");
    node.done(&recovery(&node));

    assert_eq!(fs::metadata(node.dir().join("all.backup")).unwrap().uid(), ROOT);
    assert_service_owns_all_and_starts(&mut node);
}

#[test]
fn a_node_starts_after_root_has_rebuilt_it_also_if_its_directory_was_lost() {
    let Some(mut node) = service_node(2) else { return };
    let peer = peer_of(&mut node);
    create_table(&peer);
    peer.done(r#"put item {"id":7}"#);
    node.start_with(&["--join", &peer.address], "voter = false");
    await_ready(std::slice::from_ref(&node));

    let (name, address) = (&node.name, &node.address);
    let rebuild =
        format!("recover --data-dir data --from-cluster {} --name {name} --listen {address}", peer.address);
    for is_lost in [false, true] {
        node.stop();
        if is_lost {
            fs::remove_dir_all(&node.data_dir).unwrap();
            chown(node.dir(), Some(SERVICE), Some(GROUP)).unwrap();
        }

        act_as(&mut node, ROOT);
        node.done(&rebuild);
        assert_service_owns_all_and_starts(&mut node);
    }
}

#[test]
fn a_node_that_root_runs_leaves_its_exports_and_local_tables_to_the_service_user() {
    let Some(mut node) = service_node(2) else { return };
    let peer = peer_of(&mut node);
    create_table(&peer);
    peer.done(r#"put item {"id":7}"#);
    peer.done("table create own --kind set --copy disc --local-content --field id:u64 --key id");

    act_as(&mut node, ROOT);
    fill(&mut node);
    start(&mut node);
    node.done(&format!("cluster join {} --on-local-data export", peer.address));
    node.until_done(r#"put own {"id":1}"#);
    node.stop();

    assert!(node.data_dir.join("exports/item.ndjson").is_file() && node.data_dir.join("local").is_dir());
    assert_service_owns_all_and_starts(&mut node);
}

#[test]
fn a_node_that_root_founds_from_a_backup_belongs_to_the_service_user() {
    let (Some(mut former), Some(mut node)) = (service_node(1), service_node(2)) else { return };
    fill(&mut former);
    act_as(&mut former, ROOT);
    former.done("backup all.backup --data-dir data");

    act_as(&mut node, ROOT);
    node.start_with(&["--form=never"], "");
    node.first_line();
    node.done(&format!("cluster form --from {}", former.dir().join("all.backup").display()));
    node.stop();

    assert_service_owns_all_and_starts(&mut node);
}

#[test]
fn a_third_user_is_refused_with_the_owner_whatever_the_modes_allow() {
    let Some(mut node) = service_node(1) else { return };
    fill(&mut node);
    let before = tree(&node.data_dir);

    act_as(&mut node, STRANGER);
    for mode in [0o700, 0o777] {
        before.keys().for_each(|path| set_mode(path, mode));
        let rebuild = format!("recover --data-dir data --from-cluster {}", node.address);
        for line in [
            recovery(&node),
            rebuild,
            "node run --name n1@fleet --listen 127.0.0.1:0 --data-dir data".to_owned(),
        ] {
            let said = node.admin(&line);
            assert_eq!(said.status.code(), Some(1), "{said:?}");
            assert_says(
                &String::from_utf8_lossy(&said.stderr),
                &["belongs to user 61001", "as that user or as root"],
            );
        }
        assert!(tree(&node.data_dir) == before, "a refused command has changed a file");
    }
}

#[test]
fn a_volume_of_root_that_is_open_to_a_group_or_to_all_serves_the_node_and_a_recovery() {
    for (group, mode) in [(GROUP, 0o2770), (ROOT, 0o777)] {
        let Some(mut node) = service_node(1) else { return };
        chown(&node.data_dir, Some(ROOT), Some(group)).unwrap();
        set_mode(&node.data_dir, mode);
        fill(&mut node);

        act_as(&mut node, ROOT);
        node.done(&recovery(&node));
        assert_service_owns_all_and_starts(&mut node);
    }
}

/// Kubernetes opens all files to the `fsGroup` when it mounts the volume.
#[test]
fn a_pod_keeps_its_volume_when_its_user_id_changes() {
    // The data directory is the volume, or a folder that the former user has made there.
    for folder_owner in [Some(ROOT), None] {
        let Some(mut node) = service_node(1) else { return };
        fill(&mut node);
        chown(&node.data_dir, folder_owner, Some(GROUP)).unwrap();
        tree(&node.data_dir)
            .keys()
            .for_each(|path| set_mode(path, if path.is_dir() { 0o2770 } else { 0o660 }));

        act_as(&mut node, STRANGER);
        for _ in 0..2 {
            start(&mut node);
            node.until_done("get item 7");
            node.stop();
        }
    }
}

/// As in a container that has a folder of its host.
#[test]
fn a_user_who_cannot_give_files_away_runs_a_node_in_an_open_and_empty_directory() {
    for runner in
        ["setpriv --reuid 61002", "setpriv --bounding-set -all", "setpriv --bounding-set -all,+chown"]
    {
        let Some(mut node) = service_node(1) else { return };
        set_mode(&node.data_dir, 0o777);
        node.runner = runner.split(' ').map(str::to_owned).collect();

        fill(&mut node);
        start(&mut node);
        node.until_done("get item 7");
    }
}

#[test]
fn a_node_that_finds_a_file_of_root_names_the_chown_that_helps() {
    let Some(mut node) = service_node(1) else { return };
    fill(&mut node);

    for name in ["identity", "tables.redb", "log", "LOCK"] {
        chown(node.data_dir.join(name), Some(ROOT), Some(ROOT)).unwrap();
        node.start();
        let said = node.await_exit(1);
        assert_says(&said, &[&format!("data/{name} belongs to user 0 (root)")]);

        let advice = said.split('`').find(|part| part.starts_with("chown ")).unwrap();
        assert!(Command::new("sh").args(["-c", advice]).status().unwrap().success());
        assert_service_owns_all_and_starts(&mut node);
        node.stop();
    }
}

#[test]
fn root_follows_a_link_only_to_what_the_service_user_may_write() {
    let Some(mut node) = service_node(1) else { return };
    fill(&mut node);
    act_as(&mut node, ROOT);

    let (of_root, link) = (node.dir().join("of-root"), node.data_dir.join("identity.new"));
    fs::write(&of_root, "private").unwrap();
    set_mode(&of_root, 0o600);
    for target in [&of_root, &node.dir().join("absent")] {
        symlink(target, &link).unwrap();
        let said = node.admin(&recovery(&node));
        assert_says(&String::from_utf8_lossy(&said.stderr), &["identity.new is a symbolic link"]);
        fs::remove_file(&link).unwrap();
    }
    assert_eq!(tree(&of_root)[&of_root], (ROOT, ROOT, b"private".to_vec()));
    assert!(!node.dir().join("absent").try_exists().unwrap());

    // The log has a volume of its own.
    let (log, volume) = (node.data_dir.join("log"), node.dir().join("log-volume"));
    fs::rename(&log, &volume).unwrap();
    symlink(&volume, &log).unwrap();
    chown(&volume, Some(ROOT), Some(ROOT)).unwrap();
    assert_says(&String::from_utf8_lossy(&node.admin(&recovery(&node)).stderr), &["log is a symbolic link"]);

    chown(&volume, Some(SERVICE), Some(GROUP)).unwrap();
    node.done(&recovery(&node));
    assert_service_owns_all_and_starts(&mut node);
}
