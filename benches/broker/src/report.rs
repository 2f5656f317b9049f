//! Figures as cells of Markdown tables.

pub(crate) fn heading(title: &str, columns: &[&str]) {
    println!("\n### {title}\n\n| {} |\n|{}", columns.join(" | "), "---|".repeat(columns.len()));
}

pub(crate) fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values: Vec<_> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

/// The median and the range of the rounds' ratios.
pub(crate) fn ratio(above: &[f64], below: &[f64]) -> String {
    let ratios = || above.iter().zip(below).map(|(above, below)| above / below);
    let (least, most) = (ratios().fold(f64::INFINITY, f64::min), ratios().fold(0.0, f64::max));
    let range =
        if above.len() > 1 { format!(" ({} to {})", rounded(least), rounded(most)) } else { String::new() };
    format!("**{}×**{range}", rounded(median(ratios())))
}

pub(crate) fn rate(per_second: f64) -> String {
    match per_second {
        1e6.. => format!("{} M/s", rounded(per_second / 1e6)),
        _ => format!("{} k/s", rounded(per_second / 1e3)),
    }
}

pub(crate) fn time(seconds: f64) -> String {
    match seconds {
        1.0.. => format!("{} s", rounded(seconds)),
        1e-3.. => format!("{} ms", rounded(seconds * 1e3)),
        _ => format!("{} µs", rounded(seconds * 1e6)),
    }
}

pub(crate) fn bytes(bytes: f64) -> String {
    format!("{bytes:.0} B")
}

fn rounded(value: f64) -> String {
    let decimals = usize::from(value < 100.0) + usize::from(value < 10.0);
    format!("{value:.decimals$}")
}
