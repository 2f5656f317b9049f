//! What a node's process uses, and the peaks of that over a time.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use tabularaft::admin::ClusterStatus;
use tabularaft_processes::NodeProcess;

/// The highest value of each resource of each node.
#[derive(Debug, Default)]
pub struct Peaks(BTreeMap<(String, &'static str), u64>);

impl Peaks {
    pub(super) fn sample(&mut self, nodes: &[NodeProcess]) {
        let status: ClusterStatus = nodes.first().expect("there is a node").json("cluster status");
        for node in nodes {
            let process = format!("/proc/{}", node.process().pid().as_raw_nonzero());
            let own = status.nodes.iter().find(|member| member.name.as_str() == node.name);
            let descriptors = fs::read_dir(format!("{process}/fd")).expect("the process runs").count();
            self.note(&node.name, "disk KiB", allocated_kib(&node.dir().join("data")));
            self.note(&node.name, "resident KiB", resident_kib(&process).expect("the process runs"));
            self.note(&node.name, "descriptors", descriptors as u64);
            self.note(&node.name, "tasks", own.and_then(|own| own.tasks).unwrap_or(0));
        }
    }

    fn note(&mut self, node: &str, resource: &'static str, value: u64) {
        let peak = self.0.entry((node.to_owned(), resource)).or_default();
        *peak = value.max(*peak);
    }

    /// Prints both peaks of each resource, and returns whether none has grown by more than 25 % since `first`.
    pub fn are_level_with(&self, first: &Self) -> bool {
        let mut are_level = !self.0.is_empty();
        for (key @ (node, resource), &last) in &self.0 {
            let first = first.0.get(key).copied().unwrap_or(0);
            let is_level = first > 0 && last * 4 <= first * 5;
            println!("{node} {resource:<12} {first:>8} {last:>8}{}", if is_level { "" } else { "  GROWS" });
            are_level &= is_level;
        }
        are_level
    }
}

/// As `du` counts. A file may be deleted meanwhile.
fn allocated_kib(path: &Path) -> u64 {
    let inside = fs::read_dir(path).into_iter().flatten().flatten();
    let own = fs::metadata(path).map_or(0, |metadata| metadata.blocks() / 2);
    own + inside.map(|entry| allocated_kib(&entry.path())).sum::<u64>()
}

fn resident_kib(process: &str) -> Option<u64> {
    let status = fs::read_to_string(format!("{process}/status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::Peaks;

    fn peaks(values: &[u64]) -> Peaks {
        let mut peaks = Peaks::default();
        values.iter().for_each(|value| peaks.note("n0", "tasks", *value));
        peaks
    }

    #[test]
    fn a_peak_may_grow_by_a_quarter_and_must_have_been_measured() {
        assert!(peaks(&[125, 3]).are_level_with(&peaks(&[7, 100])));
        assert!(!peaks(&[126, 3]).are_level_with(&peaks(&[7, 100])));
        assert!(!peaks(&[]).are_level_with(&peaks(&[100])));
        assert!(!peaks(&[0]).are_level_with(&peaks(&[0])));
    }
}
