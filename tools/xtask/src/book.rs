//! Builds the book with mdBook.
//!
//! mdBook takes its pages from one folder, but ours link out of `docs/`: to `ARCHITECTURE.md`, to `releases.toml`,
//! to `tools/deploy/`. So the book mirrors the repository. Each page and each linked file keeps its path from the
//! root, and the same relative link works in a checkout and in the book.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use crate::markdown::{link_targets, linked_paths, resolve_link};
use crate::{files, links, step};

const SUMMARY: &str = "docs/SUMMARY.md";

pub(crate) fn run() -> Result<(), String> {
    let root = step::root();
    let source = step::target_folder().join("book-source");
    let book = step::target_folder().join("book");
    let summary = files::read(&root.join(SUMMARY))?;
    let pages = linked_paths(SUMMARY, &summary);

    // A file of an earlier build could hide a broken link.
    files::remove_folder(&source)?;
    files::remove_folder(&book)?;

    for settings in ["book.toml", "book.css"] {
        files::copy(&root.join("docs").join(settings), &source.join(settings))?;
    }
    files::write(&source.join("pages/SUMMARY.md"), summary_from_root(&summary))?;
    for page in &pages {
        files::copy(&root.join(page), &source.join("pages").join(page))?;
    }
    step::run(Command::new("mdbook").arg("build").arg(&source).arg("--dest-dir").arg(&book)).map_err(
        |why| format!("{why}; if mdBook is missing: `cargo install mdbook --locked --version '^0.5'`"),
    )?;

    // mdBook's own `index.html` is a copy of the first page, whose relative links do not fit the root folder.
    let first = pages.first().ok_or(format!("{SUMMARY} lists no page"))?;
    files::write(&book.join("index.html"), redirect_to(first))?;
    add_linked_files(&root, &pages, &book)?;

    // The Markdown files as a git host shows them, and the book. A symbolic link is a page of another folder.
    let listed = step::git(&root, &["ls-files", "-z", "--cached", "--others", "--exclude-standard", "*.md"])?;
    let markdown =
        listed.split('\0').map(|name| root.join(name)).filter(|file| file.is_file() && !file.is_symlink());
    links::check(&markdown.chain([book.clone()]).collect::<Vec<_>>())?;

    eprintln!(
        "{} pages and their links are in order: open {}",
        pages.len(),
        book.join("index.html").display()
    );
    Ok(())
}

/// The table of contents as it reads in the root of the repository.
fn summary_from_root(summary: &str) -> String {
    let mut moved = String::new();
    for line in summary.lines() {
        let target = link_targets(line).next().unwrap_or_default();
        let page = resolve_link(SUMMARY, target).unwrap_or_default();
        moved += &line.replace(&format!("]({target})"), &format!("]({page})"));
        moved.push('\n');
    }
    moved
}

fn redirect_to(page: &str) -> String {
    let url = Path::new(page).with_extension("html");
    let url = url.display();
    format!(
        "<!DOCTYPE html>\n<meta http-equiv=\"refresh\" content=\"0; url={url}\">\n<title>Tabularaft</title>\n\
         <a href=\"{url}\">The Tabularaft book</a>\n"
    )
}

/// Copies the pictures, source files and folders to which the pages link. A missing target is left to the link check.
fn add_linked_files(root: &Path, pages: &[String], book: &Path) -> Result<(), String> {
    let mut targets = BTreeSet::new();
    for page in pages {
        targets.extend(linked_paths(page, &files::read(&root.join(page))?));
    }

    for target in targets.iter().filter(|target| !target.is_empty() && !target.ends_with(".md")) {
        if root.join(target).is_dir() {
            add_folder(&root.join(target), target, &book.join(target))?;
        } else if root.join(target).is_file() {
            files::copy(&root.join(target), &book.join(target))?;
        }
    }
    Ok(())
}

/// Copies the files of a folder that git does not ignore, and lists them on a page, as a git host does.
fn add_folder(folder: &Path, title: &str, copy: &Path) -> Result<(), String> {
    let names = step::git(folder, &["ls-files", "-z", "--cached", "--others", "--exclude-standard"])?;
    let mut listing = format!(
        "<!DOCTYPE html>\n<meta charset=\"utf-8\">\n<title>{title}</title>\n<h1>{title}</h1>\n<ul>\n"
    );
    for name in names.split('\0').filter(|name| folder.join(name).is_file()) {
        files::copy(&folder.join(name), &copy.join(name))?;
        listing += &format!("<li><a href=\"{name}\">{name}</a></li>\n");
    }
    files::write(&copy.join("index.html"), listing + "</ul>\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_of_contents_names_its_pages_from_the_root() {
        let summary = "# Part\n\n- [A](guide/a.md)\n  - [B](../B.md)\n";
        assert_eq!(summary_from_root(summary), "# Part\n\n- [A](docs/guide/a.md)\n  - [B](B.md)\n");
    }

    #[test]
    fn linked_files_and_folders_are_copied_and_others_are_not() {
        let root = tempfile::tempdir().unwrap();
        let book = tempfile::tempdir().unwrap();
        step::git(root.path(), &["init", "--quiet"]).unwrap();
        files::write(&root.path().join("docs/a.md"), "[x](../x.toml) [deploy](../deploy/)").unwrap();
        for name in ["x.toml", "unlinked.toml", "deploy/sub/y.yaml"] {
            files::write(&root.path().join(name), name).unwrap();
        }

        add_linked_files(root.path(), &["docs/a.md".to_owned()], book.path()).unwrap();

        let mut copied = files::below(book.path()).unwrap();
        copied.sort();
        assert_eq!(
            copied,
            ["deploy/index.html", "deploy/sub/y.yaml", "x.toml"].map(|name| book.path().join(name))
        );
    }
}
