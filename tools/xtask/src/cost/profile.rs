//! Reads callgrind's output.

#[derive(Debug, Default, PartialEq)]
pub(super) struct Counts {
    pub(super) instructions: u64,
    /// Polls of tasks by tokio.
    pub(super) scheduled: u64,
    /// Attempts to poll one of the engine's tasks, in whichever thread.
    pub(super) chained: u64,
}

pub(super) fn counts_in(profile: &str) -> Counts {
    let (mut counts, mut called) = (Counts::default(), "");
    for line in profile.lines() {
        let number = |prefix| line.strip_prefix(prefix)?.split(' ').next()?.parse::<u64>().ok();
        called = line.strip_prefix("cfn=").unwrap_or(called);
        counts.instructions += number("totals: ").unwrap_or(0);
        match number("calls=") {
            Some(calls) if called.starts_with("tokio::runtime::task::raw::poll") => counts.scheduled += calls,
            Some(calls) if called.contains("handover::Chained::poll") => counts.chained += calls,
            _ => {}
        }
    }
    counts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_calls_of_all_callers_are_added() {
        let profile = "fn=a\ncfn=tokio::runtime::task::raw::poll\ncalls=3 0\n0 9\ncfn=other\ncalls=5 0\n\
                       fn=b\ncfn=tokio::runtime::task::raw::poll'2\ncalls=4 0\n\
                       cfn=tabularaft::base::handover::Chained::poll\ncalls=2 0\ntotals: 120\n";
        assert_eq!(counts_in(profile), Counts { instructions: 120, scheduled: 7, chained: 2 });
    }
}
