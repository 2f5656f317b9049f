//! What a process has counted, read from its reply and from callgrind's profile.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Counts {
    pub(super) instructions: u64,
    pub(super) allocations: u64,
    pub(super) bytes: u64,
}

impl Counts {
    /// Without the work of periodic tasks. `idle` is that work in one period, and these counts cover `periods` periods.
    pub(super) fn without(self, idle: Self, periods: f64) -> Self {
        let pairs = [
            (self.instructions, idle.instructions),
            (self.allocations, idle.allocations),
            (self.bytes, idle.bytes),
        ];
        let [instructions, allocations, bytes] =
            pairs.map(|(all, idle)| all.saturating_sub((idle as f64 * periods) as u64));
        Self { instructions, allocations, bytes }
    }

    /// Reads the reply to `end`, and the profile that callgrind has written at that command.
    pub(super) fn parse(reply: &str, profile: &str) -> Result<Self, String> {
        let instructions = instructions(profile).ok_or("callgrind's profile has no sum of instructions")?;
        Ok(Self { instructions, allocations: number(reply, "allocations")?, bytes: number(reply, "bytes")? })
    }
}

/// The value of a field in a reply such as `started address=127.0.0.1:4000`.
pub(super) fn field<'a>(reply: &'a str, name: &str) -> Result<&'a str, String> {
    let value = reply.split_whitespace().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    value.ok_or_else(|| format!("the reply `{reply}` has no field `{name}`"))
}

fn number(reply: &str, name: &str) -> Result<u64, String> {
    field(reply, name)?.parse().map_err(|_| format!("`{name}` is no number in the reply `{reply}`"))
}

fn instructions(profile: &str) -> Option<u64> {
    let sum = |label: &str| profile.lines().find_map(|line| line.strip_prefix(label)?.trim().parse().ok());
    sum("totals:").or_else(|| sum("summary:"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPLY: &str = "counted allocations=12 bytes=3400";

    #[test]
    fn the_instructions_are_the_totals_or_else_the_summary() {
        let counts = Counts::parse(REPLY, "events: Ir\nsummary: 125\nfn=a\n0 120\n\ntotals: 120\n");
        assert_eq!(counts, Ok(Counts { instructions: 120, allocations: 12, bytes: 3_400 }));
        assert_eq!(instructions("events: Ir\nsummary: 125\n"), Some(125));
    }

    #[test]
    fn a_missing_count_is_an_error_and_not_zero() {
        assert!(Counts::parse(REPLY, "events: Ir\n").unwrap_err().contains("no sum of instructions"));
        assert!(
            Counts::parse("counted allocations=1", "totals: 1").unwrap_err().contains("no field `bytes`")
        );
        assert!(number("counted bytes=many", "bytes").unwrap_err().contains("no number"));
    }
}
