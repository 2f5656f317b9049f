//! A page of the book as the documentation of a module in `tabularaft::guide`.
//!
//! The book's links lead to files, and rustdoc's links lead to modules. This is a macro and no build script, so that only
//! rustdoc reads the pages, and a changed page rebuilds nothing.

use std::path::Path;

/// `page` is a path in the calling package, such as `guide/tables.md`.
pub(crate) fn read(page: &str) -> Result<String, String> {
    let package =
        std::env::var("CARGO_MANIFEST_DIR").map_err(|error| format!("CARGO_MANIFEST_DIR: {error}"))?;
    let text = std::fs::read_to_string(Path::new(&package).join(page))
        .map_err(|error| format!("{page}: {error}"))?;
    Ok(for_rustdoc(&text, page.split_once('/').map_or("", |(folder, _)| folder)))
}

fn for_rustdoc(text: &str, folder: &str) -> String {
    let mut page = String::new();
    let mut is_code = false;
    for line in text.lines() {
        if line.trim_start().starts_with("```") {
            is_code = !is_code;
            page += if line == "```rs" { "```rust" } else { line };
        } else if is_code {
            page += line;
        } else {
            push_prose(&mut page, line, folder);
        }
        page.push('\n');
    }
    page
}

fn push_prose(page: &mut String, line: &str, folder: &str) {
    if let Some((label, target)) = line.split_once("]: ").filter(|_| line.starts_with('[')) {
        let target = link_to(target, folder).unwrap_or_else(|_| "crate::guide".to_owned());
        *page += &format!("{label}]: {target}");
        return;
    }

    let mut rest = line;
    while let Some((before, after)) = rest.split_once("](")
        && let Some((target, after)) = after.split_once(')')
    {
        *page += before;
        match link_to(target, folder) {
            Ok(target) => *page += &format!("]({target})"),
            Err(file) => {
                // The text of the link may have begun on an earlier line.
                if let Some(bracket) = page.rfind('[') {
                    page.remove(bracket);
                }
                *page += &format!(" (`{file}` in the repository)");
            }
        }
        rest = after;
    }
    *page += rest;
}

/// The error is the path of a file that the API pages do not have.
fn link_to(target: &str, folder: &str) -> Result<String, String> {
    let (file, anchor) = target.split_at(target.find('#').unwrap_or(target.len()));
    if file.is_empty() || file.contains(':') {
        return Ok(target.to_owned());
    }

    let mut path = vec!["docs", folder];
    for part in file.split('/') {
        match part {
            ".." => drop(path.pop()),
            name => path.push(name),
        }
    }

    let module = match path.as_slice() {
        ["docs", "guide", "README.md"] => "introduction".to_owned(),
        ["docs", "guide", page] => (*page).to_owned(),
        ["docs", "reference", page] => format!("reference::{page}"),
        _ => return Err(path.join("/")),
    };
    Ok(format!("crate::guide::{}{anchor}", module.trim_end_matches(".md").replace('-', "_")))
}

#[cfg(test)]
mod tests {
    #[test]
    fn links_lead_to_modules_or_name_their_files_and_code_stays() {
        for (book, api) in [
            ("[a](copy-table.md#dry-run), [b](#c)\n", "[a](crate::guide::copy_table#dry-run), [b](#c)\n"),
            ("[x]: ../reference/limits.md\n", "[x]: crate::guide::reference::limits\n"),
            ("[the\nrules](../../tools/a.yaml).\n", "the\nrules (`tools/a.yaml` in the repository).\n"),
            ("```rs\nall[0](x.md)\n```\n", "```rust\nall[0](x.md)\n```\n"),
        ] {
            assert_eq!(super::for_rustdoc(book, "guide"), api);
        }
    }
}
