//! The part of a command's output that is the same in every run.

/// Stands for a word that differs between runs.
const ANY: &str = "…";

/// The word after each of these phrases depends on timing.
const BEFORE_VARYING: [&str; 5] = ["leader", "term", "committed", "log index", "schema version"];

/// The columns ID, INCARNATION, APPLIED and LAG in a voter's line of `cluster status`.
const PROGRESS_COLUMNS: std::ops::RangeInclusive<usize> = 3..=6;

/// The lines with single spaces, and without the leader, log positions, sizes, digests and the release's version.
pub(super) fn stable_part(output: &str) -> Vec<String> {
    output.lines().filter(|line| !is_incidental(line)).map(stable_line).collect()
}

/// The shell reports a killed process at some later moment, and the disk of a busy machine is slow.
fn is_incidental(line: &str) -> bool {
    line.contains(" Killed ") || (line.starts_with("note: ") && line.contains("fsync"))
}

fn stable_line(line: &str) -> String {
    let words: Vec<&str> = line.split_whitespace().filter(|word| *word != "*").collect();
    let stable = words.iter().enumerate().map(|(at, word)| if varies(&words, at) { ANY } else { word });
    stable.collect::<Vec<_>>().join(" ")
}

fn varies(words: &[&str], at: usize) -> bool {
    let word = words[at];
    let before = words[..at].join(" ");
    let is_size = words.get(at + 1).is_some_and(|unit| unit.trim_end_matches(',') == "B");
    let is_digest = word.len() == 32 && word.chars().all(|digit| digit.is_ascii_hexdigit());
    let is_release = word.split('.').map(|part| part.parse::<u8>().is_ok()).eq([true; 3]);
    let is_progress = words.get(1) == Some(&"voter") && PROGRESS_COLUMNS.contains(&at);
    // LAST TERM and LAST INDEX, in the facts above a next step.
    let is_log_end = matches!(words, [_, _, _, "yes", "yes"]) && matches!(at, 1 | 2);
    let follows_phrase = BEFORE_VARYING.iter().any(|phrase| before.ends_with(phrase));
    is_size || is_digest || is_release || is_progress || is_log_end || follows_phrase
}

#[test]
fn timing_is_ignored_but_states_and_counts_are_compared() {
    let shown = "leader  n1@localhost, term 1, committed 21\n\
                 n1@localhost *  voter  running  1  1  21  0  127.0.0.1:7100  0.1.3\n\
                 link  n1@localhost  disc  ready  2  96 B";
    let later = "leader n2@localhost, term 3, committed 40\n\
                 n1@localhost voter running 1 2 39 1 127.0.0.1:7100 0.2.0\n\
                 link n1@localhost disc ready 2 144 B";
    assert_eq!(stable_part(shown), stable_part(later));

    for (word, other) in
        [("running", "stopped"), ("voter", "learner"), ("disc", "ram"), ("ready 2", "ready 3")]
    {
        assert_ne!(stable_part(shown), stable_part(&later.replace(word, other)), "{other}");
    }
}
