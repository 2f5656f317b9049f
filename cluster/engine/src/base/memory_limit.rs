//! How much memory this process can get at most, swap included. Only Linux tells.

use std::fs;
use std::path::Path;

use super::simulation;

/// The lowest of the limits of the machine, of the process's control groups, and of its `ulimit`.
pub(crate) fn limit_bytes() -> Option<u64> {
    if simulation::is_running() { simulation::memory_limit() } else { limit_below(Path::new("/")) }
}

fn limit_below(root: &Path) -> Option<u64> {
    let machine = fs::read_to_string(root.join("proc/meminfo")).ok()?;
    let mut limits = MemoryLimits {
        memory_bytes: number_after(&machine, "MemTotal:")? << 10,
        swap_bytes: number_after(&machine, "SwapTotal:").unwrap_or(0) << 10,
        total_bytes: u64::MAX,
    };

    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    for (controllers, group) in groups.lines().filter_map(|line| line.split_once(':')?.1.split_once(":/")) {
        if controllers.is_empty() || controllers.split(',').any(|controller| controller == "memory") {
            // A container may see its own group as the root, so the folders below the root need not exist.
            for group in Path::new(group).ancestors() {
                limits.lower_to_group(&root.join("sys/fs/cgroup").join(controllers).join(group));
            }
        }
    }

    let process = fs::read_to_string(root.join("proc/self/limits")).unwrap_or_default();
    let of_process =
        ["Max address space", "Max data size"].into_iter().filter_map(|name| number_after(&process, name));
    of_process.chain([limits.total_bytes, limits.memory_bytes + limits.swap_bytes]).min()
}

struct MemoryLimits {
    memory_bytes: u64,
    swap_bytes: u64,
    total_bytes: u64,
}

impl MemoryLimits {
    /// Reads the files of both versions of control groups.
    fn lower_to_group(&mut self, group: &Path) {
        lower_to_file(&mut self.memory_bytes, &group.join("memory.max"));
        lower_to_file(&mut self.swap_bytes, &group.join("memory.swap.max"));
        lower_to_file(&mut self.memory_bytes, &group.join("memory.limit_in_bytes"));
        lower_to_file(&mut self.total_bytes, &group.join("memory.memsw.limit_in_bytes"));
    }
}

/// A file that is missing, or says `max`, sets no limit.
fn lower_to_file(limit: &mut u64, file: &Path) {
    if let Some(bytes) = fs::read_to_string(file).ok().and_then(|text| text.trim().parse().ok()) {
        *limit = u64::min(*limit, bytes);
    }
}

fn number_after(text: &str, name: &str) -> Option<u64> {
    text.split_once(name)?.1.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit_with(files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in [("proc/meminfo", "MemTotal:  8 kB\nSwapTotal:  1 kB\n")].iter().chain(files) {
            let file = root.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        }
        limit_below(root.path())
    }

    #[test]
    fn the_lowest_limit_counts_with_the_swap_that_it_allows() {
        assert_eq!(limit_with(&[]), Some(9 * 1024));

        let service = [
            ("proc/self/cgroup", "0::/slice/unit\n"),
            ("sys/fs/cgroup/slice/unit/memory.max", "max\n"),
            ("sys/fs/cgroup/slice/memory.max", "2000\n"),
            ("sys/fs/cgroup/slice/unit/memory.swap.max", "0\n"),
        ];
        assert_eq!(limit_with(&service[..3]), Some(3024));
        assert_eq!(limit_with(&service), Some(2000));

        let old_container = [
            ("proc/self/cgroup", "5:cpu:/docker/a\n4:memory:/docker/a\n"),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "2000\n"),
            ("sys/fs/cgroup/memory/memory.memsw.limit_in_bytes", "2500\n"),
        ];
        assert_eq!(limit_with(&old_container), Some(2500));

        let limits = "Max data size  700  unlimited  bytes\nMax address space  unlimited  unlimited  bytes\n";
        assert_eq!(limit_with(&[("proc/self/limits", limits)]), Some(700));
    }
}
