//! Static seeds, a file, a command.

use std::fs;

use futures::FutureExt as _;
use tabularaft_discovery::DiscoveryError;
use tabularaft_processes::has_program;

use crate::harness::{assert_fails, discover, open, wait_until};

/// EK-42
#[test]
fn seeds_keep_their_order_and_need_no_runtime() {
    assert_eq!(discover(&open("static:b:1,a:1,b:1", "")).now_or_never().unwrap().unwrap(), ["b:1", "a:1"]);
}

#[tokio::test]
async fn a_bad_file_leaves_the_last_good_list() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("nodes");
    let flag = format!("file:{}", path.display());
    let file = open(&flag, "");
    assert_fails(discover(&file).await, "cannot read");
    fs::write(&path, "# nodes\nb:1\r\n\n a:1 # second\nb:1").unwrap();
    assert_eq!(discover(&file).await.unwrap(), ["b:1", "a:1"]);
    for (bytes, text) in [(&b""[..], "no address"), (b"c:1\nd:", "`d:`"), (b"\xff\0", "not UTF-8")] {
        fs::write(&path, bytes).unwrap();
        assert_fails(discover(&open(&flag, "")).await, text);
        assert_eq!(discover(&file).await.unwrap(), ["b:1", "a:1"]);
    }
    fs::remove_file(&path).unwrap();
    assert_eq!(discover(&file).await.unwrap(), ["b:1", "a:1"]);
    fs::write(dir.path().join("new"), "c:1").unwrap();
    fs::rename(dir.path().join("new"), &path).unwrap();
    assert_eq!(discover(&file).await.unwrap(), ["c:1"]);
    assert_fails(discover(&open("file:/dev/zero", "")).await, "not a regular file");
}

async fn run(line: &str) -> Result<Vec<String>, DiscoveryError> {
    discover(&open(&format!("command:{line}"), "")).await
}

#[tokio::test]
async fn a_command_gives_its_lines_or_its_last_error() {
    assert_eq!(run("echo noise >&2; echo $TABULARAFT_DISCOVERY_ADDRESS").await.unwrap(), ["127.0.0.1:7000"]);
    assert_eq!(run("true").await, Ok(vec![]));
    assert_fails(run("echo a:1; echo noise >&2; echo denied >&2; exit 3").await, "3: denied");
    assert_fails(run("seq -s x 3000").await, "HOST:PORT");
    assert_fails(run("head -c 9000 /dev/zero").await, "not UTF-8 text");
}

#[tokio::test]
async fn the_output_of_a_command_is_bounded() {
    assert_eq!(run("seq -f h:%g 4096").await.unwrap().len(), 4096);
    assert_fails(run("seq -f h:%g 4097").await, "more than 4096 addresses");
    assert_eq!(run("yes host-000000:700 | head -c 1048576").await.unwrap().len(), 1);
    for flood in ["yes | head -c 1048577", "yes", "yes >&2"] {
        assert_fails(run(flood).await, "more than 1048576 bytes");
    }
}

#[tokio::test]
async fn a_command_that_hangs_is_killed_with_its_children() {
    assert_fails(discover(&open("command:sleep 600", "command.timeout_ms = 50")).await, "killed after 50 ms");
    if !has_program("flock") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let is_locked = || fs::File::open(&dir).unwrap().try_lock().is_err();
    let line = format!("flock '{}' sleep 600 & wait", dir.path().display());
    tokio::select! {
        result = run(&line) => panic!("{result:?}"),
        () = wait_until("the child runs", async || is_locked()) => {}
    }
    wait_until("the child has ended", async || !is_locked()).await;
}
