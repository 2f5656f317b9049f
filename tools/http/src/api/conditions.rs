//! `If-Match` and `If-None-Match`, by RFC 9110. The tag of a record is its version.

use axum::http::{HeaderMap, HeaderName, header};
use tabularaft::admin::AdminError;
use tabularaft::internal::gateway::{Condition, Versions};

use crate::problem::Problem;

pub(super) fn tag(version: u64) -> (HeaderName, String) {
    (header::ETAG, format!("\"{version}\""))
}

pub(super) fn of(headers: &HeaderMap) -> Result<Condition, AdminError> {
    Ok(Condition {
        if_match: versions(headers, &header::IF_MATCH)?,
        if_none_match: versions(headers, &header::IF_NONE_MATCH)?,
    })
}

/// A weak tag fails although it shows the present version, so reading the record again would not help.
pub(super) fn explain(problem: impl Into<Problem>, headers: &HeaderMap) -> Problem {
    let problem = problem.into();
    let mut lines = headers.get_all(header::IF_MATCH).iter().filter_map(|line| line.to_str().ok());
    if !problem.is_failed_condition() || !lines.any(|line| line.contains("W/")) {
        return problem;
    }

    problem.with("message", "If-Match has a weak tag, which never matches; a proxy that compresses answers adds the W/, so send the tag \
         without the W/")
}

fn versions(headers: &HeaderMap, name: &HeaderName) -> Result<Option<Versions>, AdminError> {
    let lines: Vec<_> =
        headers.get_all(name).iter().map(|line| String::from_utf8_lossy(line.as_bytes())).collect();
    let wrong =
        || AdminError::invalid(r#"If-Match and If-None-Match take `*`, or versions as in `"7", "9"`"#);
    match lines.join(",").trim() {
        _ if lines.is_empty() => Ok(None),
        "*" => Ok(Some(Versions::Any)),
        list => listed(list, name == header::IF_NONE_MATCH)
            .map(|all| Some(Versions::Listed(all)))
            .ok_or_else(wrong),
    }
}

/// A tag that is no version matches nothing. A single version may lack its quotes.
fn listed(mut list: &str, weak_tags_match: bool) -> Option<Vec<u64>> {
    if let Ok(version) = list.trim_matches('"').parse() {
        return Some(vec![version]);
    }
    let separators = [',', ' ', '\t'];
    let mut versions = Vec::new();
    loop {
        list = list.trim_start_matches(separators);
        let weak = list.strip_prefix("W/");
        let (tag, rest) = weak.unwrap_or(list).strip_prefix('"')?.split_once('"')?;
        versions.extend(tag.parse::<u64>().ok().filter(|_| weak.is_none() || weak_tags_match));
        list = rest.trim_end_matches(separators);
        if list.is_empty() {
            return Some(versions);
        }
    }
}
