//! Leaves a process 5 % of one processor.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use rustix::process::Signal;
use tabularaft_processes::OwnedChild;

/// Runs `work` while the process is stopped for 95 of each 100 ms.
pub(super) fn with_signals<T>(process: &OwnedChild, work: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (_working, ended) = mpsc::sync_channel::<()>(0);
        scope.spawn(move || {
            while ended.recv_timeout(Duration::from_millis(5)) == Err(RecvTimeoutError::Timeout) {
                process.signal(Signal::STOP);
                std::thread::sleep(Duration::from_millis(95));
                process.signal(Signal::CONT);
            }
        });
        work()
    })
}

/// A cgroup with a quota of 5 ms in the default period of 100 ms. Dropping it moves the process back.
pub(super) struct CpuQuota {
    dir: PathBuf,
    pid: String,
}

impl CpuQuota {
    /// `None` if no cgroup can be written. The new one lies inside the present one, whose limits still apply.
    pub(super) fn impose(process: &OwnedChild) -> Option<Self> {
        let pid = process.pid().as_raw_nonzero().to_string();
        fs::read_to_string("/proc/self/cgroup").ok()?.lines().find_map(|line| {
            let (controllers, own) = line.split_once(':')?.1.split_once(':')?;
            let file = match controllers {
                "" => "cpu.max",
                "cpu" | "cpu,cpuacct" => "cpu.cfs_quota_us",
                _ => return None,
            };
            let dir = PathBuf::from(format!("/sys/fs/cgroup/{controllers}{own}/tabularaft-{pid}"));
            fs::create_dir(&dir).ok()?;
            let quota = Self { dir, pid: pid.clone() };
            set(&quota.dir.join(file), "5000").ok()?;
            set(&quota.dir.join("cgroup.procs"), &pid).ok()?;
            Some(quota)
        })
    }
}

impl Drop for CpuQuota {
    fn drop(&mut self) {
        // The process may have ended, or never have been moved.
        let _ = set(&self.dir.with_file_name("cgroup.procs"), &self.pid);
        let _ = fs::remove_dir(&self.dir);
    }
}

/// Does not create the file: a folder that is no cgroup must fail.
fn set(file: &Path, value: &str) -> io::Result<()> {
    File::options().write(true).open(file)?.write_all(value.as_bytes())
}
