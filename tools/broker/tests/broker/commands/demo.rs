//! `broker demo`

use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use tokio::io::{AsyncBufReadExt, BufReader};

use super::shell::{Ran, command};
use crate::harness::{Broker, PATIENCE, text};

/// Also checks that the demo has started this many `processes`, and has left nothing behind.
async fn demo(interrupt_at: Option<&str>, processes: usize) -> Ran {
    let dir = tempfile::tempdir().unwrap();
    let mut child = command(Broker::program(), "demo").env("TMPDIR", dir.path()).spawn().unwrap();
    let (mut lines, mut stdout) = (BufReader::new(child.stdout.take().unwrap()).lines(), String::new());
    while let Some(line) = tokio::time::timeout(3 * PATIENCE, lines.next_line()).await.unwrap().unwrap() {
        if interrupt_at.is_some_and(|words| line.contains(words)) {
            assert_eq!(dir.path().read_dir().unwrap().count(), 1);
            kill_process(Pid::from_raw(child.id().unwrap().cast_signed()).unwrap(), Signal::INT).unwrap();
        }
        stdout += &(line + "\n");
    }
    let output = child.wait_with_output().await.unwrap();
    let pids =
        stdout.lines().filter_map(|line| Pid::from_raw(line.split_once(" as process ")?.1.parse().ok()?));
    let alive: Vec<_> = pids.map(|pid| test_kill_process(pid).is_ok()).collect();
    assert_eq!(alive, vec![false; processes], "{stdout}{}", text(&output.stderr));
    assert_eq!(dir.path().read_dir().unwrap().count(), 0);
    Ran { code: output.status.code(), stdout, stderr: text(&output.stderr) }
}

#[tokio::test]
async fn the_demo_survives_its_crash_and_leaves_nothing_behind() {
    let ran = demo(None, 4).await;
    for seen in [
        r#"display on n2 receives home/kitchen "21 C""#,
        r#"display on n2 receives home/sensor "offline""#,
        r#"display on n2 receives heating "on", retained"#,
        r#"shop on n3 receives orders "bread""#,
        "shop on n3 gets DISCONNECT 0x8E",
        "all copies are equal",
    ] {
        assert!(ran.done().contains(seen), "{seen}: {ran:?}");
    }
}

#[tokio::test]
async fn the_demo_leaves_nothing_behind_at_ctrl_c() {
    demo(Some("n3 serves"), 3).await.fails(1, "interrupted");
}
