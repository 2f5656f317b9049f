//! The product decides nothing on the text of a message: a better wording would change the decision, and nothing would fail.
//!
//! A text that comes from an older release, a stored file or another program is parsed once, by a function that `readers.rs` lists.

mod operand;
mod readers;
mod search;

use std::collections::BTreeMap;

use super::Finding;
use super::tokens::product_code;
use super::tree::Tree;

const ADVICE: &str = "decides on the text of a message: give the cause a variant or a field; a text of an older release or of \
                      another program is parsed once where it enters, by a function in `tidy/message_texts/readers.rs`";

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    findings_besides(tree, readers::READERS)
}

fn findings_besides(tree: &Tree, readers: &[(&str, &str)]) -> Vec<Finding> {
    let files: Vec<_> =
        tree.rust().filter_map(|file| Some((file.path.as_str(), product_code(file)?))).collect();
    let mut constants = BTreeMap::new();
    files.iter().for_each(|(_, code)| search::add_constants(code, &mut constants));

    let mut findings = Vec::new();
    let mut unused = readers.to_vec();
    for (path, code) in &files {
        for reading in search::readings(code, &constants) {
            let place = (*path, reading.function);
            unused.retain(|reader| *reader != place);
            if !readers.contains(&place) {
                findings.push(Finding::new(path, reading.line, format!("`{}` {ADVICE}", reading.function)));
            }
        }
    }

    findings.extend(unused.into_iter().map(|(path, function)| {
        Finding::new(
            path,
            None,
            format!("`{function}` reads no message: correct its line in `tidy/message_texts/readers.rs`"),
        )
    }));
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATH: &str = "cluster/src/a.rs";
    const CONSTANTS: &str = r#"pub const OLD_FILES: &str = "stopped for its old files"; const REFUSED: &str = "refused";
        const KNOWN: [&str; 2] = ["full", "busy"]; const PREFIX: &str = "trt_"; const LIMIT: u64 = 7;"#;

    fn count(body: &str) -> usize {
        let file = format!("fn decide() {{\n{body}\n}}");
        findings_besides(&Tree::of(&[(PATH, &file), ("store/src/b.rs", CONSTANTS)]), &[]).len()
    }

    #[test]
    fn a_search_in_a_message_is_found() {
        for body in [
            r#"if error.to_string().contains("full") {}"#,
            r#"if !outcome.to_string().ends_with("again") {}"#,
            "why.starts_with(REFUSED)",
            "removal\n    .reason\n    .to_lowercase()\n    .starts_with(prefix)",
            r#"format!("{e:?}").contains("Timeout")"#,
            r#"self.last_error.as_deref().is_some_and(|it| it.contains("disk"))"#,
            r#"status.warnings.iter().any(|it| it.ends_with("left"))"#,
            r#"for it in &status.warnings { it.find("left"); }"#,
            r#"let text = error.to_string(); text.strip_prefix("no")"#,
            r#"match answer { Answer::Failed(text) if text.contains("busy") => {} _ => {} }"#,
            r#"saved.is_err_and(|it| it.contains("busy"))"#,
            r#"node.why_no_replica().split_once(": ")"#,
            r#"matches!(it, Err(Rejection::Schema(it)) if it.contains("exists"))"#,
            r#"saved.err().map(|e| e.to_string()).is_some_and(|it| it.contains("full"))"#,
            r#"warning.text.starts_with("table")"#,
            "how.starts_with(crate::node::OLD_FILES)",
            r#"it.contains("has no quorum")"#,
            "KNOWN.contains(&why.as_str())",
            "KNOWN.iter().any(|it| error_text.contains(it))",
            "Cause::told_by(&it, &[Cause::DiskFull])",
        ] {
            assert_eq!(count(body), 1, "{body}");
        }
    }

    #[test]
    fn a_comparison_of_a_message_is_found() {
        for body in [
            r#"reason == "stopped""#,
            r#"if "stopped" != self.reason {}"#,
            r#"problem.as_deref() == Some("full")"#,
            "*why == REFUSED",
            r#"&why[..7] == "stopped""#,
            r#"error.to_string().split(':').next() == Some("io")"#,
            r#"it == "this node has stopped""#,
            "first.to_string() == second.to_string()",
            r#"format!("{first}") != format!("{second}")"#,
            "planned == Some(error.to_string())",
            "let before = first.to_string(); let after = second.to_string(); before == after",
            "first.message == second.message",
            r#"message.eq_ignore_ascii_case("busy")"#,
            r#"match error.to_string().as_str() { other if other.is_empty() => {} "busy" | "full" => 1, _ => 2 }"#,
            "match it { Some(OLD_FILES) => 1, _ => 2 }",
            r#"matches!(why.as_str(), "busy")"#,
            r#"if let Some("busy") = refusal.as_deref() {}"#,
        ] {
            assert_eq!(count(body), 1, "{body}");
        }
    }

    #[test]
    fn decisions_on_variants_names_and_input_are_fine() {
        for body in [
            "reason == Reason::Rejoin && error.kind == AdminErrorKind::Unknown && *error == ReadError::NoLeader",
            r#"name.starts_with(PREFIX) || address.contains("://") || text == "null""#,
            r#"message.topic.starts_with("$SYS") || message.starts_with(b"MQTT") || error.code == LIMIT"#,
            "if !reasons.contains(&why) { reasons.push(why) }",
            r#"why.is_empty() || why.ends_with('.') || why == """#,
            "errors.iter().find(|error| error.is_retryable())",
            r#"match error { Error::Full => "the disk is full", Error::Busy { .. } => "try again later" }"#,
            r#"match mode { "ram" | "disc" => 1, _ => 2 }"#,
            r#"let why = "the disk is full"; warn!(why, "a write has failed")"#,
            "position.to_string() == text",
            "if let Some(why) = node.why_files_missing() { match error { Error::Refused(why) => why } }",
            "if self.logged_warning != Some(why) {}",
            "file_name == OLD_FILES",
            r#"matches!(error, ReadError::NoSuchTable(table) if table.ends_with(".part"))"#,
            "entries.iter().any(|e| e.starts_with(key))",
            r#"// why.contains("full")"#,
            r#"let example = "why.contains(\"full\")";"#,
        ] {
            assert_eq!(count(body), 0, "{body}");
        }
    }

    #[test]
    fn tests_may_read_messages() {
        let reading = r#"fn check() { assert!(error.to_string().contains("full")); }"#;
        let in_module = format!("#[cfg(test)]\nmod tests {{ {reading} }}");
        let files =
            [(PATH, in_module.as_str()), ("cluster/src/tests/a.rs", reading), ("tests/src/a.rs", reading)];
        assert_eq!(findings_besides(&Tree::of(&files), &[]), []);
    }

    #[test]
    fn the_list_excuses_one_function_as_long_as_that_function_reads_a_message() {
        let file = "fn parse() { why.contains(A); }\nfn decide() { why.contains(B); }\nfn show() {}";
        let found = findings_besides(&Tree::of(&[(PATH, file)]), &[(PATH, "parse"), (PATH, "show")]);
        assert_eq!(Vec::from_iter(found.iter().map(|finding| finding.line)), [Some(2), None]);
    }
}
