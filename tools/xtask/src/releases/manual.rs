//! What a user may have copied from a release: the programs and the shell sessions of its manual, and its examples.

use std::fs;
use std::path::{Path, PathBuf};

use crate::files;

const GUIDE: &str = "docs/guide";
const REFERENCE: &str = "docs/reference";
/// Its `rs` blocks are files that its shell session builds.
const TUTORIAL: &str = "docs/guide/tutorial.md";
const EXAMPLES: [&str; 2] = ["cluster/examples", "tools/http/examples"];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Sample {
    /// The path from the root. A program of a page also has its number there, as in `README.md#1`.
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) code: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A `rust` block.
    Program,
    /// An `rs` block with a `main`, which runs until it gets a signal. It is only compiled.
    Server,
    /// The path of its `main` from the root.
    Example(PathBuf),
    /// All commands of a page.
    Session,
}

/// The samples of the checkout at `root`.
pub(super) fn samples(root: &Path) -> Result<Vec<Sample>, String> {
    let mut samples = Vec::new();
    for page in [vec!["README.md".to_owned()], entries(root, GUIDE)?, entries(root, REFERENCE)?].concat() {
        samples.extend(of_page(&page, &files::read(&root.join(&page))?));
    }
    for folder in EXAMPLES {
        for name in entries(root, folder)? {
            samples.extend(example(root, name)?);
        }
    }
    Ok(samples)
}

/// The paths from the root of all that is in a folder.
fn entries(root: &Path, folder: &str) -> Result<Vec<String>, String> {
    let entries = fs::read_dir(root.join(folder)).map_err(|error| format!("{folder}: {error}"))?;
    let mut paths: Vec<String> =
        entries.flatten().map(|entry| format!("{folder}/{}", entry.file_name().display())).collect();
    paths.sort();
    Ok(paths)
}

fn example(root: &Path, name: String) -> Result<Option<Sample>, String> {
    let (main, sources) = match root.join(&name).is_dir() {
        true => (Path::new(&name).join("main.rs"), entries(root, &name)?),
        false if name.ends_with(".rs") => (PathBuf::from(&name), vec![name.clone()]),
        false => return Ok(None),
    };
    let code = sources.iter().map(|file| files::read(&root.join(file))).collect::<Result<_, _>>()?;
    Ok(Some(Sample { name, kind: Kind::Example(main), code }))
}

fn of_page(page: &str, text: &str) -> Vec<Sample> {
    let mut samples = Vec::new();
    let mut session = String::new();
    for (language, code) in blocks(text) {
        let kind = match language {
            "rust" => Kind::Program,
            "rs" if page != TUTORIAL && code.contains("fn main(") => Kind::Server,
            // The commands of the reference are single steps, which need a cluster that the page does not start.
            "sh" | "rs" if page == TUTORIAL || (language == "sh" && !page.starts_with(REFERENCE)) => {
                session.push_str(code);
                continue;
            }
            _ => continue,
        };
        samples.push(Sample { name: format!("{page}#{}", samples.len() + 1), kind, code: code.to_owned() });
    }
    if !session.is_empty() {
        session.extend(text.lines().filter(|line| line.starts_with("<!-- test: ")));
        samples.push(Sample { name: page.to_owned(), kind: Kind::Session, code: session });
    }
    samples
}

/// The language and the text of each block.
fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    page.split("\n```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_numbered_programs_and_one_session() {
        let page = "# Page\n```rust\nfn a() {}\n```\n```sh\nls\n```\n```rs\nlet part;\n```\n```rs\nfn main() {\n}\n```\n";
        let sample = |name: &str, kind, code: &str| Sample { name: name.into(), kind, code: code.into() };
        let expected = [
            sample("README.md#1", Kind::Program, "fn a() {}"),
            sample("README.md#2", Kind::Server, "fn main() {\n}"),
            sample("README.md", Kind::Session, "ls"),
        ];
        assert_eq!(of_page("README.md", page), expected);
    }

    #[test]
    fn todays_manual_has_samples_of_each_kind() {
        let samples = samples(&crate::step::root()).unwrap();
        let chat = Kind::Example("cluster/examples/chat/main.rs".into());
        for kind in [Kind::Program, Kind::Server, chat, Kind::Session] {
            assert!(samples.iter().any(|sample| sample.kind == kind), "{kind:?}");
        }
    }
}
