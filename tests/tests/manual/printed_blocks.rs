//! Every program and every shell block in the README and the guide runs as printed.
//!
//! | a block | is run by |
//! |---|---|
//! | `rust` | `cargo test --doc`, for which the page is included in `cluster/src` |
//! | `rs` | the example `web_service`, from which its paragraphs are taken |
//! | `sh` | this test: all blocks of a page, from top to bottom, in one shell in an empty directory |
//! | a line of `sh` that begins with `cargo` | `.ci/run`, which has the same line |
//!
//! Other blocks are settings and diagrams. One thing is changed for the test: `127.0.0.1:71xx` has a free port in place of `71xx`.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tabularaft_tests::binary::store_admin;
use tabularaft_tests::network::reserved_port::ReservedPort;
use tabularaft_tests::{PATIENCE, wait_for_blocking};

/// How long the blocks of one page may take together on a busy machine.
const SESSION: Duration = PATIENCE.saturating_mul(4);

struct Block {
    /// The text after the three backticks.
    kind: String,
    text: String,
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// The README and each page of the guide: its path from the root, and its blocks.
fn pages() -> Vec<(String, Vec<Block>)> {
    let mut pages = vec!["README.md".to_owned()];
    for entry in fs::read_dir(root().join("docs/guide")).unwrap() {
        pages.push(format!("docs/guide/{}", entry.unwrap().file_name().to_str().unwrap()));
    }
    pages.into_iter().map(|page| (page.clone(), blocks(&page))).collect()
}

fn blocks(page: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut open: Option<Block> = None;
    for (number, line) in (1..).zip(fs::read_to_string(root().join(page)).unwrap().lines()) {
        let fence = line.trim_start().strip_prefix("```");
        match (&mut open, fence) {
            (None, Some(kind)) => open = Some(Block { kind: kind.to_owned(), text: String::new() }),
            (Some(_), Some(rest)) => {
                assert_eq!(rest, "", "{page}:{number}: a block ends with backticks alone");
                blocks.extend(open.take());
            }
            (Some(block), None) => writeln!(block.text, "{line}").unwrap(),
            (None, None) => {
                let hidden = ["    ", "\t", "~~~", "$ ", "<pre"].iter().any(|start| line.starts_with(start));
                assert!(!hidden, "{page}:{number}: what is run stands between three backticks: {line}");
            }
        }
    }
    assert!(open.is_none(), "{page}: the last block has no end");
    blocks
}

#[test]
fn every_block_is_a_program_or_for_the_shell_and_run_by_somebody() {
    let included =
        ["lib.rs", "guide.rs"].map(|file| fs::read_to_string(root().join("cluster/src").join(file)).unwrap());
    let ci = fs::read_to_string(root().join(".ci/run")).unwrap();
    let manifest = ["Cargo.toml", ".cargo/config.toml"]
        .map(|file| fs::read_to_string(root().join(file)).unwrap())
        .concat();
    for (page, blocks) in pages() {
        for Block { kind, text } in blocks {
            match kind.as_str() {
                "rust" => {
                    // The guide is a folder of the package, which is a link here. The README is the package's own.
                    let include = match page.as_str() {
                        "README.md" => r#"include_str!(concat!("../", env!("CARGO_PKG_README")))"#.to_owned(),
                        page => format!("include_str!(\"../{}\")", page.trim_start_matches("docs/")),
                    };
                    assert!(
                        included.iter().any(|source| source.contains(&include)),
                        "{page} is not included"
                    );
                    assert!(text.contains("fn main()"), "{page}: a program has a `main`:\n{text}");
                }
                "sh" => {
                    for line in text.lines().filter(|line| is_for_cargo(line)) {
                        let command = line.split("  #").next().unwrap().trim_end();
                        let has_it = ci.lines().any(|line| line.trim_start().starts_with(command));
                        assert!(has_it, "{page}: .ci/run does not run `{command}`");
                    }
                }
                // A user's dependencies name this repository first.
                "toml" if text.starts_with("[dependencies]") => {
                    let url = text.split('"').nth(1).unwrap();
                    let repository = format!("repository = \"{url}\"");
                    assert!(manifest.contains(&repository), "{page}: Cargo.toml lacks `{repository}`");
                }
                "rs" => {
                    let plain =
                        |text: &str| text.replace("pub(crate)", "").split_whitespace().collect::<String>();
                    let files = fs::read_dir(root().join("tools/http/examples/web_service")).unwrap();
                    let example: String =
                        files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()).collect();
                    for part in text.split("\n\n") {
                        assert!(plain(&example).contains(&plain(part)), "{page}: the example lacks:\n{part}");
                    }
                }
                // A diagram.
                "text" => {}
                // `commands/http/nginx.rs` runs these.
                "js" | "nginx" if page.ends_with("http-api.md") => {}
                // Settings for a user's manifest are those that this workspace is built with, in some profile.
                "toml" => {
                    for line in text.lines().map(|line| line.split("  #").next().unwrap().trim_end()) {
                        let line = line.trim_start_matches("[profile.dev");
                        assert!(
                            manifest.lines().any(|own| own.ends_with(line)),
                            "{page}: Cargo.toml lacks `{line}`"
                        );
                    }
                }
                other => panic!("{page}: a block of kind {other:?}, which nobody runs"),
            }
        }
    }
}

fn is_for_cargo(line: &str) -> bool {
    line.starts_with("cargo ")
}

#[test]
fn every_shell_block_runs_as_it_is_printed() {
    let sessions = pages().into_iter().filter_map(|(page, blocks)| {
        let lines = blocks.iter().filter(|block| block.kind == "sh").flat_map(|block| block.text.lines());
        let script: String =
            lines.filter(|line| !is_for_cargo(line)).map(|line| format!("{line}\n")).collect();
        (!script.trim().is_empty()).then_some((page, script))
    });
    let sessions: Vec<_> = sessions.collect();
    assert!(sessions.iter().any(|(page, _)| page == "README.md"), "the README shows the command at work");
    std::thread::scope(|scope| {
        for (page, script) in &sessions {
            if !script.contains("curl ") || tabularaft_processes::has_program("curl") {
                scope.spawn(move || run(page, script));
            }
        }
    });
}

/// Runs the commands of a page. They have to succeed, and to stop what they have started.
fn run(page: &str, script: &str) {
    let dir = tempfile::tempdir().unwrap();
    let (bin, work) = (dir.path().join("bin"), dir.path().join("work"));
    fs::create_dir(&bin).unwrap();
    fs::create_dir(&work).unwrap();
    symlink(store_admin(), bin.join("store-admin")).unwrap();
    let (script, ports) = with_free_ports(script);
    fs::write(dir.path().join("session"), script).unwrap();
    let output = File::create(dir.path().join("output")).unwrap();

    let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap());
    let shell = Command::new("bash")
        .args(["-ev", "../session"])
        .current_dir(&work)
        .env("PATH", path)
        // The address of the default node of `store-admin`.
        .env("STORE_NODE", ports[0].address().to_string())
        .env_remove("STORE_SECRET_FILE")
        .stdout(output.try_clone().unwrap())
        .stderr(output)
        .process_group(0)
        .spawn()
        .unwrap();
    let mut session = Session(shell);
    let said = || fs::read_to_string(dir.path().join("output")).unwrap();
    let mut ended = None;
    let began = std::time::Instant::now();
    while ended.is_none() && began.elapsed() < SESSION {
        std::thread::sleep(Duration::from_millis(50));
        ended = session.0.try_wait().unwrap();
    }
    assert!(ended.is_some_and(|status| status.success()), "{page}: {ended:?}\n{}", said());
    wait_for_blocking(&format!("{page} stops the nodes that it has started"), PATIENCE, || {
        ports.iter().all(|port| TcpStream::connect(port.address()).is_err())
    });
}

/// Port 7100 is the first of them.
fn with_free_ports(script: &str) -> (String, Vec<ReservedPort>) {
    let numbers = (7100..7110).chain([7180]);
    let ports: Vec<ReservedPort> = numbers.clone().map(|_| ReservedPort::take().unwrap()).collect();
    let mut script = script.to_owned();
    for (number, port) in numbers.zip(&ports) {
        script = script.replace(&format!("127.0.0.1:{number}"), &port.address().to_string());
    }
    assert!(
        !script.contains(":71"),
        "ports are written 127.0.0.1:7100 to 127.0.0.1:7109, or 127.0.0.1:7180 for HTTP:\n{script}"
    );
    (script, ports)
}

/// A shell and all that it has started, which ends with it.
struct Session(Child);

impl Drop for Session {
    fn drop(&mut self) {
        // No process is left if all went well.
        let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        let _ = self.0.wait();
    }
}
