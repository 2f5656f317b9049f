//! Figures and ratios as text.

use compare_lines::Figures;

use crate::workload::Measure;

/// One contender's figures round by round, or why there are none.
pub type Outcome = Result<Vec<Figures>, String>;

/// The median of the figure that is compared.
pub fn figure(outcome: &Outcome, measure: Measure) -> String {
    outcome.as_ref().map_or_else(|_| "failed".to_owned(), |runs| compared_figure(runs, measure))
}

fn compared_figure(runs: &[Figures], measure: Measure) -> String {
    let p50 = middle(runs, |run| run.p50_micros);
    match measure {
        Measure::Rate => count(middle(runs, |run| run.per_second)),
        Measure::Latency | Measure::Tail => micros(p50),
        Measure::Seconds => format!("{p50:.2} s"),
        Measure::Bytes => format!("{p50:.0} B"),
    }
}

/// The medians of all figures, that which is compared first.
pub fn all_figures(runs: &[Figures], measure: Measure) -> String {
    let compared = compared_figure(runs, measure);
    let p50 = middle(runs, |run| run.p50_micros);
    let p99 = micros(middle(runs, |run| run.p99_micros));
    match measure {
        Measure::Latency => format!("p50 {compared}, p99 {p99}, {}/s", compared_figure(runs, Measure::Rate)),
        Measure::Rate if p50 > 0.0 => format!("{compared}/s, p50 {}, p99 {p99}", micros(p50)),
        Measure::Rate => format!("{compared}/s"),
        Measure::Tail => format!("p99.9 {compared}"),
        Measure::Seconds | Measure::Bytes => compared,
    }
}

/// How many times better ours is: the median of the rounds, in each of which both ran close to each other.
pub fn median_ratio(own: &Outcome, other: &Outcome, measure: Measure) -> String {
    median(ratios(own, other, measure)).map_or_else(|| "–".to_owned(), times)
}

/// How many times better our median is, so that a reader can calculate the ratio from the two figures beside the ratio.
/// If most rounds have the other leader, the rounds decide, and their range follows the ratio.
pub fn summary_ratio(own: &Outcome, other: &Outcome, measure: Measure) -> String {
    let ratios = ratios(own, other, measure);
    let (Ok(own), Ok(other), Some(of_rounds)) = (own, other, median(ratios.iter().copied())) else {
        return "–".to_owned();
    };

    let of_medians = better(&medians(own), &medians(other), measure);
    if (of_medians < 1.0) == (of_rounds < 1.0) {
        return times(of_medians);
    }
    format!("{}; {}", times(of_rounds), range(&ratios))
}

/// The figures that [`better`] compares.
fn medians(runs: &[Figures]) -> Figures {
    Figures {
        per_second: middle(runs, |run| run.per_second),
        p50_micros: middle(runs, |run| run.p50_micros),
        ..Figures::default()
    }
}

/// The median of the rounds' ratios, with the lowest and the highest ratio.
pub fn ratio_with_spread(own: &Outcome, other: &Outcome, measure: Measure) -> String {
    let ratios = ratios(own, other, measure);
    let Some(middle) = median(ratios.iter().copied()) else { return "–".to_owned() };
    format!("**{}** ({})", times(middle), range(&ratios))
}

fn range(ratios: &[f64]) -> String {
    let least = ratios.iter().copied().fold(f64::INFINITY, f64::min);
    let most = ratios.iter().copied().fold(0.0, f64::max);
    format!("{} to {}", times(least), times(most))
}

fn ratios(own: &Outcome, other: &Outcome, measure: Measure) -> Vec<f64> {
    let (Ok(own), Ok(other)) = (own, other) else { return Vec::new() };
    own.iter().zip(other).map(|(own, other)| better(own, other, measure)).collect()
}

fn middle(runs: &[Figures], what: fn(&Figures) -> f64) -> f64 {
    median(runs.iter().map(what)).unwrap_or(0.0)
}

fn better(own: &Figures, other: &Figures, measure: Measure) -> f64 {
    match measure {
        Measure::Rate => own.per_second / other.per_second,
        Measure::Latency | Measure::Tail | Measure::Seconds | Measure::Bytes => {
            other.p50_micros / own.p50_micros
        }
    }
}

/// The middle value; of an even number of them the mean of the two in the middle.
fn median(values: impl IntoIterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<f64> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    let upper = *values.get(values.len() / 2)?;
    let lower = *values.get((values.len() - 1) / 2)?;
    Some(f64::midpoint(lower, upper))
}

fn times(ratio: f64) -> String {
    if ratio >= 10.0 { format!("{ratio:.0}×") } else { format!("{ratio:.2}×") }
}

/// A large number, shortened.
pub fn count(number: f64) -> String {
    match number {
        number if number >= 1e6 => format!("{:.2} M", number / 1e6),
        number if number >= 1e4 => format!("{:.0} k", number / 1e3),
        number if number >= 1e3 => format!("{:.1} k", number / 1e3),
        number => format!("{number:.0}"),
    }
}

fn micros(micros: f64) -> String {
    if micros >= 1e4 {
        format!("{:.0} ms", micros / 1e3)
    } else if micros >= 1e3 {
        format!("{:.1} ms", micros / 1e3)
    } else if micros >= 10.0 {
        format!("{micros:.0} µs")
    } else {
        format!("{micros:.1} µs")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rounds(values: [f64; 3]) -> Outcome {
        Ok(values.map(|it| Figures { per_second: it, p50_micros: it, ..Figures::default() }).into())
    }

    #[test]
    fn the_summary_claims_no_lead_that_most_rounds_deny() {
        let own = rounds([100.0, 200.0, 500.0]);
        let other = rounds([80.0, 400.0, 300.0]);

        assert_eq!(summary_ratio(&own, &other, Measure::Tail), "0.80×; 0.60× to 2.00×");
        assert_eq!(summary_ratio(&other, &own, Measure::Tail), "1.25×; 0.50× to 1.67×");
    }

    #[test]
    fn the_ratio_of_the_summary_fits_its_two_figures() {
        let own = rounds([100.0, 200.0, 900.0]);
        let other = rounds([400.0, 800.0, 300.0]);

        assert_eq!(median_ratio(&own, &other, Measure::Latency), "4.00×");
        assert_eq!(summary_ratio(&own, &other, Measure::Latency), "2.00×");
        assert_eq!(summary_ratio(&own, &other, Measure::Rate), "0.50×");
        assert_eq!(summary_ratio(&own, &Err(String::new()), Measure::Rate), "–");
    }

    #[test]
    fn figures_are_short() {
        assert_eq!(count(1_234_567.0), "1.23 M");
        assert_eq!(count(47_100.0), "47 k");
        assert_eq!(times(12.3), "12×");
        assert_eq!(median([3.0, 1.0, 2.0]), Some(2.0));
        assert_eq!(median([4.0, 1.0, 2.0, 8.0]), Some(3.0));
        assert_eq!(median([]), None);
    }
}
