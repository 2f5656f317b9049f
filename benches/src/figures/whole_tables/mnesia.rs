//! One Erlang emulator with a table of `disc_copies`. `mnesia.escript` has the jobs.

use std::path::Path;
use std::time::Duration;

use compare_lines::Line;
use compare_lines::process::Process;
use tempfile::TempDir;
use tokio::process::Command;

use super::contestant::Contestant;
use super::job::Job;
use super::programs::output_of;
use super::records::FILTER_MATCHES;
use crate::Failure;

const SCRIPT: &str = include_str!("mnesia.escript");
const PATIENCE: Duration = Duration::from_secs(3_600);
const PRINT_VERSION: &str = r#"ok = application:load(mnesia), {ok, Version} = application:get_key(mnesia, vsn),
    io:format("~s on OTP ~s", [Version, erlang:system_info(otp_release)]), halt()."#;

pub(super) struct Mnesia {
    /// Stands before `_dir`, so that the process is killed before its files are deleted.
    emulator: Process,
    _dir: TempDir,
}

impl Mnesia {
    pub(super) async fn start(csv: &Path) -> Result<Self, Failure> {
        let dir = tempfile::tempdir()?;
        std::fs::write(dir.path().join("mnesia.escript"), SCRIPT)?;

        let mut command = Command::new("escript");
        command.arg("mnesia.escript").arg(csv).current_dir(&dir);
        let emulator = Process::start("Mnesia", command).await?.with_patience(PATIENCE);
        Ok(Self { emulator, _dir: dir })
    }

    pub(super) async fn version() -> Result<String, Failure> {
        let mut command = Command::new("erl");
        command.env("ERL_CRASH_DUMP_SECONDS", "0").args(["-noshell", "-eval", PRINT_VERSION]);

        let advice = "install erlang-base and erlang-mnesia, or leave Mnesia out of --peers";
        Ok(output_of(&mut command).await.map_err(|why| format!("{why}; {advice}"))?)
    }

    /// Waits for the end, because the CPU time of a child that ends later would count for another contestant's job.
    pub(super) async fn stop(mut self) -> Result<(), Failure> {
        self.emulator.kill().await
    }
}

impl Contestant for Mnesia {
    async fn run(&mut self, job: Job) -> Result<String, Failure> {
        let reply = self.emulator.ask(&Line::new(job.to_string()).with("below", FILTER_MATCHES)).await?;
        Ok(reply.to_string())
    }

    async fn checkpoint(&mut self) -> Result<(), Failure> {
        self.emulator.ask(&Line::new("checkpoint")).await.map(drop)
    }

    async fn count(&mut self, job: Job, answer: &str) -> Result<u64, Failure> {
        let reply = match job {
            Job::Filter => answer.parse()?,
            _ => self.emulator.ask(&Line::new("count").with("after", job)).await?,
        };
        reply.number("records")
    }

    fn process_id(&self) -> Option<u32> {
        self.emulator.id().ok()
    }
}
