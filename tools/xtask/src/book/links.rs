//! Checks the links and anchors of the rendered pages. Links to other sites are not followed, so the check needs no
//! network, and gives the same result for the same commit.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::files;
use crate::markdown::resolve_link;

/// What the check needs of one HTML file.
#[derive(Default)]
struct Page {
    anchors: BTreeSet<String>,
    /// The targets of links, pictures, scripts and style sheets.
    links: Vec<String>,
}

/// All files of a book, by their path from its root. A file that is not HTML has no anchors and no links.
struct Book(BTreeMap<String, Page>);

/// Returns how many links were checked, or a line for each broken link.
pub(super) fn check(folder: &Path) -> Result<usize, String> {
    check_chosen(folder, |_| true)
}

/// As [`check`], for the guide among the API pages. Rustdoc checks that a linked module exists, but no anchor.
pub(crate) fn check_api_guide(folder: &Path) -> Result<usize, String> {
    check_chosen(folder, |link| link.contains('#') && !link.contains("/src/"))
}

fn check_chosen(folder: &Path, is_chosen: fn(&str) -> bool) -> Result<usize, String> {
    let book = Book::read(folder)?;
    let mut count = 0;
    let mut broken = Vec::new();
    for (path, page) in &book.0 {
        for link in page.links.iter().filter(|link| !link.contains(':') && is_chosen(link)) {
            count += 1;
            if let Err(why) = book.follow(path, link) {
                broken.push(format!("{path}: the link to `{link}` {why}"));
            }
        }
    }

    if broken.is_empty() {
        return Ok(count);
    }
    Err(format!("{} broken link(s) in the book:\n{}", broken.len(), broken.join("\n")))
}

impl Book {
    fn read(folder: &Path) -> Result<Self, String> {
        let mut pages = BTreeMap::new();
        for file in files::below(folder)? {
            let path = file.strip_prefix(folder).unwrap_or(&file).to_string_lossy().into_owned();
            let page =
                if path.ends_with(".html") { Page::parse(&files::read(&file)?) } else { Page::default() };
            pages.insert(path, page);
        }
        Ok(Self(pages))
    }

    fn follow(&self, from: &str, link: &str) -> Result<(), &'static str> {
        let (target, anchor) = link.split_once('#').unwrap_or((link, ""));
        if target.starts_with('/') {
            return Err("is absolute: make the link relative");
        }

        let path = if target.is_empty() { Some(from.to_owned()) } else { resolve_link(from, target) };
        let path = path.ok_or("leads out of the book")?;
        let page = self.0.get(&path).or_else(|| self.0.get(&format!("{path}/index.html")));
        let page = page.ok_or("leads to no file: correct the link, or add its page to docs/SUMMARY.md")?;

        if anchor.is_empty() || page.anchors.contains(anchor) { Ok(()) } else { Err("leads to no heading") }
    }
}

impl Page {
    /// Reads HTML as mdBook writes it: attributes stand in double quotes, and `<` in text and in code is `&lt;`.
    fn parse(html: &str) -> Self {
        let mut page = Self::default();
        for (tag, _) in html.split('<').skip(1).filter_map(|rest| rest.split_once('>')) {
            page.anchors.extend(attribute(tag, "id"));
            page.links.extend(attribute(tag, "href"));
            page.links.extend(attribute(tag, "src"));
        }
        page
    }
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let (_, rest) = tag.split_once(&format!(" {name}=\""))?;
    Some(rest.split_once('"')?.0.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a book in which `guide/a.html` has this content.
    fn check_page(html: &str) -> Result<usize, String> {
        let book = tempfile::tempdir().unwrap();
        files::write(&book.path().join("guide/a.html"), format!("<h1 id=\"own\">A</h1>{html}")).unwrap();
        files::write(&book.path().join("b.html"), "<h2 id=\"part\">B</h2>").unwrap();
        files::write(&book.path().join("deploy/index.html"), "").unwrap();
        files::write(&book.path().join("picture.png"), [0xFF]).unwrap();
        check(book.path())
    }

    #[test]
    fn links_to_pages_anchors_files_and_folders_pass() {
        for link in ["../b.html", "../b.html#part", "#own", "../deploy", "../deploy/", "../picture.png"] {
            assert_eq!(check_page(&format!("<a href=\"{link}\">x</a>")), Ok(1), "{link}");
        }
    }

    #[test]
    fn a_broken_link_is_named_with_its_page_and_the_cause() {
        for (link, cause) in [
            ("b.html", "leads to no file"),
            ("../b.html#own", "leads to no heading"),
            ("#part", "leads to no heading"),
            ("../../b.html", "leads out of the book"),
            ("/a.html", "is absolute"),
        ] {
            let why = check_page(&format!("<a class=\"x\" href=\"{link}\">x</a>")).unwrap_err();
            assert!(why.contains(&format!("guide/a.html: the link to `{link}` {cause}")), "{why}");
        }
    }

    #[test]
    fn a_missing_picture_is_a_broken_link() {
        assert!(check_page("<img src=\"absent.png\">").is_err());
    }

    #[test]
    fn other_sites_and_printed_html_are_not_checked() {
        let html = "<a href=\"https://example.org/x\">x</a><code>&lt;a href=\"absent.html\"&gt;</code>";
        assert_eq!(check_page(html), Ok(0));
    }
}
