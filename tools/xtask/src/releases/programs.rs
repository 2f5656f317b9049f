//! The programs and the shell sessions of the previous release, unchanged, against today's tree.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use super::build::Build;
use super::list::Release;
use super::manual::{self, Kind, Sample};
use super::{exceptions, history};
use crate::{files, step};

/// How long one program may run, for the command `timeout`.
const RUN_SECONDS: &str = "300";
/// In the test program `manual`. It runs the page that the variable `MANUAL_PAGE` names.
const SESSION_TEST: &str = "printed_blocks::the_session_of_a_page_of_another_release_runs";

/// The short form leaves out the samples that today's tree has unchanged, because today's tests cover those.
pub(super) fn check(release: &Release, is_short: bool) -> Result<(), String> {
    let source = history::source(release)?;
    let mut samples = manual::samples(&source)?;
    let (all, listed) = (samples.len(), exceptions::read(&samples)?);
    if is_short {
        let todays = manual::samples(&step::root())?;
        let is_kept =
            |sample: &Sample| todays.iter().any(|it| it.kind == sample.kind && it.code == sample.code);
        samples.retain(|sample| listed.contains(&sample.name) || !is_kept(sample));
    }

    let runner = Runner::new(source, history::folder(release).join("programs"))?;
    let failures = in_parallel(&samples, |sample| {
        eprintln!("{} of {}", sample.name, release.version);
        exceptions::judge(&sample.name, listed.contains(&sample.name), runner.run(sample))
    });
    eprintln!("{} of {all} programs and sessions were tried; {} may fail", samples.len(), listed.len());
    if failures.is_empty() { Ok(()) } else { Err(failures.join("\n")) }
}

struct Runner {
    today: Build,
    /// The root of the release's files.
    source: PathBuf,
    scratch: PathBuf,
}

impl Runner {
    fn new(source: PathBuf, scratch: PathBuf) -> Result<Self, String> {
        files::remove_folder(&scratch)?;
        let today = Build::of_today("manual")?;
        files::write(&scratch.join("build-messages.json"), today.messages())?;

        // A filter that finds nothing passes.
        let listed = step::output(Command::new(today.program("manual")?).args([SESSION_TEST, "--list"]))?;
        if !listed.contains(SESSION_TEST) {
            return Err(format!("there is no test {SESSION_TEST}"));
        }
        Ok(Self { today, source, scratch })
    }

    fn run(&self, sample: &Sample) -> Result<(), String> {
        let folder = self.scratch.join(sample.name.replace(['/', '#'], "_"));
        let file = folder.join("main.rs");
        files::write(&file, &sample.code)?;
        match &sample.kind {
            Kind::Program => self.run_program(&file, &folder),
            Kind::Example(main) => self.run_program(&self.source.join(main), &folder),
            Kind::Server => {
                step::run(self.today.rustc(&file)?.args(["--emit=metadata", "--out-dir"]).arg(folder))
            }
            Kind::Session => self.run_session(&sample.name),
        }
    }

    fn run_program(&self, file: &Path, folder: &Path) -> Result<(), String> {
        let program = folder.join("program");
        self.today.link(file, &program)?;
        step::output(Command::new("timeout").arg(RUN_SECONDS).arg(&program).current_dir(folder))?;
        fs::remove_file(program).map_err(|error| error.to_string())
    }

    fn run_session(&self, page: &str) -> Result<(), String> {
        let mut test = step::in_root(Command::new(self.today.program("manual")?));
        test.args([SESSION_TEST, "--ignored", "--nocapture"]).env("MANUAL_PAGE", self.source.join(page));
        step::output(test.env("TABULARAFT_BUILD_MESSAGES", self.scratch.join("build-messages.json")))
            .map(drop)
    }
}

/// Does the work for each sample, on all cores, and returns the errors.
fn in_parallel(samples: &[Sample], work: impl Fn(&Sample) -> Result<(), String> + Sync) -> Vec<String> {
    let waiting = Mutex::new(samples.iter());
    let worker = || -> Vec<String> {
        std::iter::from_fn(|| waiting.lock().ok()?.next()).filter_map(|sample| work(sample).err()).collect()
    };
    std::thread::scope(|scope| {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("the work does not panic")).collect()
    })
}
