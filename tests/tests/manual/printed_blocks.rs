//! Every program and every shell block in the README and the guide runs as printed.
//!
//! | a block | is run by |
//! |---|---|
//! | `rust` | `cargo test --doc`, for which the page is included in `cluster/src` |
//! | `rs` | the example `web_service`, from which its paragraphs are taken; `under_faults` runs the `main` for production |
//! | `sh` | this test: all blocks of a page, from top to bottom, in one shell in an empty directory |
//! | a line of `sh` that begins with `cargo` | `.ci/run`, which has the same line |
//! | a line of `sh` that ends with `# exits with 1` | this test, which expects the exit code that the line names |
//! | a line `<!-- test: COMMAND -->` between blocks | this test; for a fault, a wait or a clean-up that no reader should copy |
//!
//! Other blocks are settings and diagrams. One thing is changed for the test: `127.0.0.1:71xx` has a free port in place of `71xx`.
//! The tutorial has a test of its own, which also writes its files and compares its outputs.

use std::fs;
use std::net::TcpStream;
use std::time::Duration;

use tabularaft_tests::{PATIENCE, wait_for_blocking};

use crate::blocks::{Block, blocks, root};
use crate::shell::{Ports, SESSION, Shell};
use crate::tutorial;
use crate::under_faults::PRODUCTION_MAIN;

/// The README and each page of the guide: its path from the root, and its blocks.
fn pages() -> Vec<(String, Vec<Block>)> {
    let mut pages = vec!["README.md".to_owned()];
    for entry in fs::read_dir(root().join("docs/guide")).unwrap() {
        pages.push(format!("docs/guide/{}", entry.unwrap().file_name().to_str().unwrap()));
    }
    pages.into_iter().map(|page| (page.clone(), blocks(&page))).collect()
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
        for Block { kind, text, .. } in blocks {
            match kind.as_str() {
                "rust" => {
                    // `guide.rs` names each chapter by its file. The README is the package's own.
                    let include = match page.strip_prefix("docs/guide/") {
                        Some(chapter) => format!("\"{chapter}\""),
                        None => r#"include_str!(concat!("../", env!("CARGO_PKG_README")))"#.to_owned(),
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
                        if page == tutorial::PAGE && !command.starts_with("cargo install ") {
                            continue;
                        }
                        let has_it = ci.lines().any(|line| line.trim_start().starts_with(command));
                        assert!(has_it, "{page}: .ci/run does not run `{command}`");
                    }
                }
                "toml" if text.starts_with("[dependencies]") => assert_paths_lead_to_packages(&page, &text),
                "rs" if page == tutorial::PAGE || text == PRODUCTION_MAIN => {}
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

/// A user's dependencies on our crates are paths into a checkout, such as `../tabularaft/cluster`.
fn assert_paths_lead_to_packages(page: &str, dependencies: &str) {
    for line in dependencies.lines().filter(|line| line.starts_with("tabularaft")) {
        let name = line.split(' ').next().unwrap();
        let path =
            line.split_once("path = \"").and_then(|(_, rest)| rest.split('"').next()).unwrap_or_default();
        let mut endings = path.match_indices('/').map(|(slash, _)| &path[slash + 1..]);
        let is_the_package = |folder: &str| {
            let manifest = fs::read_to_string(root().join(folder).join("Cargo.toml")).unwrap_or_default();
            manifest.contains(&format!("name = \"{name}\""))
        };
        assert!(endings.any(is_the_package), "{page}: no path to the package in a checkout: {line}");
    }
}

fn is_for_cargo(line: &str) -> bool {
    line.starts_with("cargo ")
}

/// The shell ends at the first failure, so a command that has to fail becomes a check of its exit code.
fn script_line(line: &str) -> String {
    match line.split_once("# exits with ") {
        Some((command, code)) => format!("code=0; {command} || code=$?; test $code = {code}\n"),
        None => format!("{line}\n"),
    }
}

/// The commands of a page, if it has any that this machine can run.
fn script(blocks: &[Block]) -> Option<String> {
    let lines = blocks.iter().filter(|block| block.kind == "sh").flat_map(|block| block.text.lines());
    let script: String = lines.filter(|line| !is_for_cargo(line)).map(script_line).collect();
    let can_run = !script.contains("curl ") || tabularaft_processes::has_program("curl");
    (can_run && !script.trim().is_empty()).then_some(script)
}

#[test]
fn every_shell_block_runs_as_it_is_printed() {
    let pages = pages().into_iter().filter(|(page, _)| page != tutorial::PAGE);
    let sessions: Vec<_> = pages.filter_map(|(page, blocks)| Some((page, script(&blocks)?))).collect();
    assert!(sessions.iter().any(|(page, _)| page == "README.md"), "the README shows the command at work");
    std::thread::scope(|scope| {
        for (page, script) in &sessions {
            scope.spawn(move || run(page, script));
        }
    });
}

#[test]
#[ignore = "`cargo xtask compat` runs it"]
fn the_session_of_a_page_of_another_release_runs() {
    let page = std::env::var("MANUAL_PAGE").expect("`cargo xtask compat` names the page");
    if page.ends_with(tutorial::PAGE) {
        tutorial::run(&page);
    } else if let Some(script) = script(&blocks(&page)) {
        run(&page, &script);
    }
}

/// Runs the commands of a page. They have to succeed, and to stop what they have started.
fn run(page: &str, script: &str) {
    let dir = tempfile::tempdir().unwrap();
    let work = dir.path().join("work");
    fs::create_dir(&work).unwrap();
    let ports = Ports::reserve();
    fs::write(dir.path().join("session"), ports.substitute(script)).unwrap();

    let mut bash = Shell::command(dir.path(), &ports);
    let mut session = Shell(bash.args(["-ev", "../session"]).current_dir(&work).spawn().unwrap());
    let said = || fs::read_to_string(dir.path().join("output")).unwrap();
    let mut ended = None;
    let began = std::time::Instant::now();
    while ended.is_none() && began.elapsed() < SESSION {
        std::thread::sleep(Duration::from_millis(50));
        ended = session.0.try_wait().unwrap();
    }
    assert!(ended.is_some_and(|status| status.success()), "{page}: {ended:?}\n{}", said());
    wait_for_blocking(&format!("{page} stops the nodes that it has started"), PATIENCE, || {
        ports.addresses().all(|address| TcpStream::connect(address).is_err())
    });
}
