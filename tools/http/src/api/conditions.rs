//! `If-Match` and `If-None-Match`, by RFC 9110. The tag of a record is its version. From the table's second record version on,
//! a dot and the form of the table's records follow. Only the answer 304 depends on that form.

use axum::http::{HeaderMap, HeaderName, header};
use tabularaft::admin::AdminError;
use tabularaft::internal::gateway::{Condition, Versions};

use crate::problem::Problem;

pub(super) fn tag(version: u64, form: Option<u32>) -> (HeaderName, String) {
    (header::ETAG, format!("\"{version}{}\"", suffix(form)))
}

fn suffix(form: Option<u32>) -> String {
    form.map(|form| format!(".{form:08x}")).unwrap_or_default()
}

/// Whether the client has the record of this version in this form. `None` is a page without a tag, which only `*` matches.
pub(super) fn is_known(headers: &HeaderMap, version: Option<u64>, form: Option<u32>) -> bool {
    let suffix = suffix(form);
    let known = versions(headers, &header::IF_NONE_MATCH, |tag| tag.strip_suffix(&suffix)?.parse().ok());
    known.is_ok_and(|known| known.is_some_and(|known| known.contain(version.unwrap_or(u64::MAX))))
}

fn version_in(tag: &str) -> Option<u64> {
    tag.split_once('.').filter(|(_, form)| form.len() == 8).map_or(tag, |(version, _)| version).parse().ok()
}

pub(super) fn of(headers: &HeaderMap) -> Result<Condition, AdminError> {
    Ok(Condition {
        if_match: versions(headers, &header::IF_MATCH, version_in)?,
        if_none_match: versions(headers, &header::IF_NONE_MATCH, version_in)?,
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

fn versions(
    headers: &HeaderMap,
    name: &HeaderName,
    version_in: impl Fn(&str) -> Option<u64>,
) -> Result<Option<Versions>, AdminError> {
    let lines: Vec<_> =
        headers.get_all(name).iter().map(|line| String::from_utf8_lossy(line.as_bytes())).collect();
    let wrong =
        || AdminError::invalid(r#"If-Match and If-None-Match take `*`, or versions as in `"7", "9"`"#);
    match lines.join(",").trim() {
        _ if lines.is_empty() => Ok(None),
        "*" => Ok(Some(Versions::Any)),
        list => listed(list, name == header::IF_NONE_MATCH, version_in)
            .map(|all| Some(Versions::Listed(all)))
            .ok_or_else(wrong),
    }
}

/// A tag that is no version matches nothing. A single version may lack its quotes.
fn listed(
    mut list: &str,
    weak_tags_match: bool,
    version_in: impl Fn(&str) -> Option<u64>,
) -> Option<Vec<u64>> {
    if let Some(version) = version_in(list.trim_matches('"')) {
        return Some(vec![version]);
    }
    let separators = [',', ' ', '\t'];
    let mut versions = Vec::new();
    loop {
        list = list.trim_start_matches(separators);
        let weak = list.strip_prefix("W/");
        let (tag, rest) = weak.unwrap_or(list).strip_prefix('"')?.split_once('"')?;
        versions.extend(version_in(tag).filter(|_| weak.is_none() || weak_tags_match));
        list = rest.trim_end_matches(separators);
        if list.is_empty() {
            return Some(versions);
        }
    }
}
