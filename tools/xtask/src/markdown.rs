//! The relative links of a Markdown page.

/// The relative targets of the links on a line: the text in `](…)` or after `[name]: `, without a fragment.
pub(crate) fn link_targets(line: &str) -> impl Iterator<Item = &str> {
    let inside = line.split("](").skip(1).filter_map(|rest| rest.split_once(')').map(|(target, _)| target));
    let defined = line.strip_prefix('[').and_then(|rest| rest.split_once("]: ")).map(|(_, target)| target);
    let paths = inside.chain(defined).map(|target| target.split_once('#').map_or(target, |(path, _)| path));
    paths.filter(|path| !path.is_empty() && !path.contains(':'))
}

/// A link's target as a path from the root, as `page` is; `None` when the link leads out of the root.
pub(crate) fn resolve_link(page: &str, target: &str) -> Option<String> {
    let mut parts: Vec<&str> = page.split('/').collect();
    parts.pop();
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop()?;
            }
            part => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// The files and folders to which a page links, in the page's order, as paths from the root.
pub(crate) fn linked_paths(page: &str, text: &str) -> Vec<String> {
    text.lines().flat_map(link_targets).filter_map(|target| resolve_link(page, target)).collect()
}
