//! The generated sections of a page. Each lies between the lines `<!-- NAME: begin -->` and `<!-- NAME: end -->`.

/// The page with `text` in the place of the section's former text.
pub(super) fn replace(page: &str, section: &str, text: &str) -> Result<String, String> {
    let begin = format!("<!-- {section}: begin -->");
    let end = format!("<!-- {section}: end -->");

    let around = page.split_once(&begin).and_then(|(before, rest)| Some((before, rest.split_once(&end)?.1)));
    let (before, after) = around.ok_or_else(|| format!("the page has no lines `{begin}` and `{end}`"))?;
    Ok(format!("{before}{begin}\n\n{}\n\n{end}{after}", text.trim()))
}

#[cfg(test)]
mod tests {
    use super::replace;

    #[test]
    fn only_the_named_section_changes() {
        let other = "<!-- large-a: begin -->\nkept\n<!-- large-a: end -->\n";
        let page = format!("{other}<!-- a: begin -->\nold\n<!-- a: end -->\nprose\n");

        let expected = format!("{other}<!-- a: begin -->\n\nnew\n\n<!-- a: end -->\nprose\n");
        assert_eq!(replace(&page, "a", "new\n"), Ok(expected));
    }

    #[test]
    fn a_section_needs_both_marks_in_their_order() {
        for page in ["", "<!-- a: begin -->", "<!-- a: end --><!-- a: begin -->"] {
            assert!(replace(page, "a", "new").unwrap_err().contains("has no lines"), "{page}");
        }
    }
}
