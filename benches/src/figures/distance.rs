//! A copy, a backup and a restart over a link of 2 Gbit/s with a round trip of 40 ms.

use std::fmt::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

use tabularaft_processes::network::relay::{Pace, Relay};

use crate::Failure;
use crate::operated::{Programs, stopped};
use crate::report::figure;

pub(super) fn take(programs: &Programs) -> Result<(), Failure> {
    let own = seconds(&programs.program)?;
    let other = programs.against.as_deref().map(seconds).transpose()?;
    for (at, (name, seconds)) in own.into_iter().enumerate() {
        figure(format!("distance.{name}"), seconds, "s");
        if let Some((_, theirs)) = other.as_ref().and_then(|other| other.get(at)) {
            figure(format!("distance.{name}.faster"), theirs / seconds, "times");
        }
    }
    Ok(())
}

fn timed<T>(step: impl FnOnce() -> T) -> f64 {
    let began = Instant::now();
    step();
    began.elapsed().as_secs_f64()
}

fn seconds(program: &Path) -> Result<[(&'static str, f64); 3], Failure> {
    let relay = Relay::start(Pace::of(2_000, Duration::from_millis(40)))?;
    let far = relay.address().to_string();
    let mut source = stopped(program, 0)?;
    source.address = relay.listen().to_string();
    source.restart(&["--advertise", &far]);
    for number in 0..100 {
        source.done(&format!(
            "table create t{number} --kind ordered-set --copy ram --field id:u64 --field text:string --key id"
        ));
    }
    let mut learner = stopped(program, 1)?;
    learner.start_with(&["--join", &far], "voter = false");
    learner.await_line("ready name=");
    learner.stop();
    let restart = timed(|| {
        learner.start();
        learner.await_line("ready name=");
    });

    source.done(&format!("del-copy t0 --on {}", learner.name));
    let mut records = String::new();
    for id in 0..100_000 {
        writeln!(records, r#"{{"id":{id},"text":"{id:01000}"}}"#)?;
    }
    std::fs::write(source.dir().join("records.ndjson"), records)?;
    source.done("load t0 records.ndjson");
    let copy = timed(|| learner.done(&format!("copy-table t0 --to {} --copy ram", learner.name)));
    let backup = timed(|| source.done(&format!("backup all.backup --node {far}")));
    Ok([("restart_100_tables", restart), ("copy_100_mb", copy), ("backup_100_mb", backup)])
}
