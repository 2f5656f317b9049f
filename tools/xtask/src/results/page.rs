//! The generated sections of a page. Each lies between the lines `<!-- NAME: begin -->` and `<!-- NAME: end -->`.

/// The page with `text` in the place of the section's former text.
pub(super) fn replace(page: &str, section: &str, text: &str) -> Result<String, String> {
    let (before, _, after) = split(page, section)?;
    Ok(format!("{before}\n\n{}\n\n{after}", text.trim()))
}

pub(super) fn text_of<'a>(page: &'a str, section: &str) -> Result<&'a str, String> {
    split(page, section).map(|(_, text, _)| text)
}

/// The page up to the section's text, that text, and the rest. The marks belong to the first and the last part.
fn split<'a>(page: &'a str, section: &str) -> Result<(&'a str, &'a str, &'a str), String> {
    let begin = format!("<!-- {section}: begin -->");
    let end = format!("<!-- {section}: end -->");
    let missing = format!("the page has no lines `{begin}` and `{end}`");

    let (before, rest) = page.split_at(page.find(&begin).ok_or(&missing)? + begin.len());
    let (text, after) = rest.split_at(rest.find(&end).ok_or(&missing)?);
    Ok((before, text, after))
}

#[cfg(test)]
mod tests {
    use super::{replace, text_of};

    #[test]
    fn only_the_named_section_changes() {
        let other = "<!-- large-a: begin -->\nkept\n<!-- large-a: end -->\n";
        let page = format!("{other}<!-- a: begin -->\nold\n<!-- a: end -->\nprose\n");

        let expected = format!("{other}<!-- a: begin -->\n\nnew\n\n<!-- a: end -->\nprose\n");
        assert_eq!(replace(&page, "a", "new\n"), Ok(expected));
        assert_eq!(text_of(&page, "a"), Ok("\nold\n"));
    }

    #[test]
    fn a_section_needs_both_marks_in_their_order() {
        for page in ["", "<!-- a: begin -->", "<!-- a: end --><!-- a: begin -->"] {
            assert!(replace(page, "a", "new").unwrap_err().contains("has no lines"), "{page}");
        }
    }
}
