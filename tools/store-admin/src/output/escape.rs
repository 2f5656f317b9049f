//! Text from files, names and peers stays text: it cannot steer a terminal, or begin a line of its own.

/// The text with each control character as JSON writes it, so that a JSON document keeps its meaning.
pub(crate) fn escaped(text: &str) -> String {
    escaped_but(text, &[])
}

/// As [`escaped`], for whole lines.
pub(super) fn escaped_lines(text: &str) -> String {
    escaped_but(text, &['\n', '\t'])
}

fn escaped_but(text: &str, kept: &[char]) -> String {
    let mut escaped = String::with_capacity(text.len());
    for next in text.chars() {
        match next.is_control() && !kept.contains(&next) {
            true => escaped.push_str(&format!("\\u{:04x}", u32::from(next))),
            false => escaped.push(next),
        }
    }
    escaped
}
