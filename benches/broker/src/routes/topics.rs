//! Topics and filters of four levels. `mnesia/routes_node.erl` makes the same ones.

/// A prime, so that its multiples visit each number once, in no useful order.
const LOAD_STRIDE: usize = 2_654_435_761;
/// Another one, so that records are not read in the order of their allocation.
const LOOKUP_STRIDE: usize = 1_000_000_007;

/// The route that is loaded in this turn. Each matches one topic of [`published`].
pub(super) fn routed(turn: usize, routes: usize, has_wildcard: bool) -> String {
    let device = turn * LOAD_STRIDE % routes;
    let (site, line) = site_and_line(device);
    match device / 10_000 % 4 {
        _ if !has_wildcard => topic(device),
        0 => format!("site{site}/line{line}/device{device}/+"),
        1 => format!("site{site}/line{line}/device{device}/#"),
        2 => format!("site{site}/+/device{device}/state"),
        _ => format!("+/line{line}/device{device}/state"),
    }
}

pub(super) fn published(turn: usize, routes: usize) -> String {
    topic(turn * LOOKUP_STRIDE % routes)
}

/// A filter that only this caller uses, somewhere among the routes.
pub(super) fn subscribed(caller: usize, turn: usize) -> String {
    let (site, line) = site_and_line(caller * LOOKUP_STRIDE + turn * LOAD_STRIDE);
    format!("site{site}/line{line}/guest{caller}/+")
}

fn topic(device: usize) -> String {
    let (site, line) = site_and_line(device);
    format!("site{site}/line{line}/device{device}/state")
}

fn site_and_line(device: usize) -> (usize, usize) {
    (device % 100, device / 100 % 100)
}
