//! The calls that are counted, and the processes that take part in them.

use std::fs;
use std::path::Path;
use std::time::Duration;

use super::process::CountedProcess;
use super::table::Row;
use crate::files;

/// How many calls are made in all, and by how many callers at once.
#[derive(Clone, Copy)]
struct Load {
    callers: u64,
    calls: u64,
}

const LONE: Load = Load { callers: 1, calls: 2_000 };
const BATCHED: Load = Load { callers: 64, calls: 16_384 };
/// Writes each of the table's 8,192 records five times, so that the counted calls find the buffers grown.
const FILL_AND_WARM_UP: Load = Load { callers: 64, calls: 5 * 8_192 };
const FORWARDED: Load = Load { callers: 16, calls: 4_096 };
const READS: Load = Load { callers: 1, calls: 5_000 };
/// Each record of a copy counts as a call.
const COPIED: Load = Load { callers: 1, calls: 32_768 };
/// For how long the periodic tasks alone are counted.
const IDLE_PERIOD: Duration = Duration::from_secs(3);
const CLIENT_WARM_UP: Load = Load { callers: 64, calls: 2_048 };

impl Load {
    fn command(self, verb: &str) -> String {
        format!("{verb} callers={} calls={}", self.callers, self.calls)
    }
}

/// Counts each workload with this program. The folder `profiles` is emptied, and gets the profile of each row.
pub(super) fn count_all(program: &Path, profiles: &Path) -> Result<Vec<Row>, String> {
    files::remove_folder(profiles)?;
    fs::create_dir_all(profiles).map_err(|error| files::describe(profiles, &error))?;

    let mut workloads = Workloads { program, profiles, rows: Vec::new() };
    workloads.on_single_node()?;
    workloads.in_cluster_of_three()?;
    Ok(workloads.rows)
}

struct Workloads<'a> {
    program: &'a Path,
    profiles: &'a Path,
    rows: Vec<Row>,
}

impl Workloads<'_> {
    fn on_single_node(&mut self) -> Result<(), String> {
        let mut node = self.start("node")?;
        node.ask("create")?;
        node.ask(&FILL_AND_WARM_UP.command("write"))?;
        for (call, verb) in [("write", "write"), ("transaction", "transact")] {
            for load in [LONE, BATCHED] {
                self.count(call, verb, load, &mut node, None)?;
            }
        }

        let mut client = self.start("client")?;
        let put = format!("put peer={}", node.address());
        client.ask(&CLIENT_WARM_UP.command(&put))?;
        for load in [LONE, BATCHED] {
            self.count("client put", &put, load, &mut client, Some(&mut node))?;
        }
        drop(client);

        node.ask("fill-groups")?;
        for (call, form) in [
            ("bag read", "owned"),
            ("borrowed bag read", "borrowed"),
            ("route lookup", "view"),
            ("index read", "index"),
        ] {
            self.count(call, &format!("read form={form}"), READS, &mut node, None)?;
        }
        // Last, because the counts of the other reads depend on the state of the allocator.
        node.ask("fill-tokens")?;
        for (call, form) in [("get", "lasting"), ("get with expires", "expiring")] {
            self.count(call, &format!("read form={form}"), READS, &mut node, None)?;
        }
        self.copies_from(&mut node)
    }

    fn copies_from(&mut self, source: &mut CountedProcess) -> Result<(), String> {
        source.ask(&format!("grow records={}", COPIED.calls))?;

        for (call, mode) in [("record of a ram copy", "ram"), ("record of a disc copy", "disc")] {
            let data_dir = self.profiles.join(mode);
            let mut target = CountedProcess::start(
                self.program,
                "target",
                &[source.address().as_ref(), data_dir.as_ref()],
                self.profiles,
            )?;
            // A learner of release 0.1.4 gives up a copy that it gets right after its start.
            std::thread::sleep(IDLE_PERIOD);
            self.count(call, &format!("copy mode={mode}"), COPIED, &mut target, Some(source))?;

            // The last member with a disk cannot leave, so the disc copy comes last.
            if mode == "ram" {
                target.ask("leave")?;
            }
        }
        Ok(())
    }

    /// The node that the others join is the leader. The second follower is under callgrind too, to be as slow.
    fn in_cluster_of_three(&mut self) -> Result<(), String> {
        let mut leader = self.start("leader")?;
        let mut followers = [self.start("follower")?, self.start("follower2")?];
        for follower in &mut followers {
            follower.ask(&format!("join peer={}", leader.address()))?;
        }

        leader.ask("create")?;
        for follower in &mut followers {
            follower.ask("wait")?;
        }
        leader.ask(&FILL_AND_WARM_UP.command("write"))?;

        for load in [LONE, BATCHED] {
            self.count("write on 3 nodes", "write", load, &mut leader, followers.first_mut())?;
        }
        let [follower, _] = &mut followers;
        for load in [LONE, FORWARDED] {
            self.count("write at a follower", "forward", load, follower, Some(&mut leader))?;
        }
        Ok(())
    }

    fn start(&self, name: &'static str) -> Result<CountedProcess, String> {
        CountedProcess::start(self.program, name, &[], self.profiles)
    }

    /// Adds a row for the process that makes the calls, and one for the peer that serves or replicates them.
    fn count(
        &mut self,
        call: &'static str,
        verb: &str,
        load: Load,
        caller: &mut CountedProcess,
        mut peer: Option<&mut CountedProcess>,
    ) -> Result<(), String> {
        let Load { callers, calls } = load;
        eprintln!("counting: {call}, callers: {callers}");
        if let Some(peer) = &mut peer {
            peer.begin_counting()?;
        }
        caller.begin_counting()?;
        caller.ask(&load.command(verb))?;

        let mut counted: Vec<_> = std::iter::once(caller).chain(peer).collect();
        let mut busy = Vec::new();
        for process in &mut counted {
            let profile =
                format!("{}.callers-{callers}.{}.callgrind", call.replace(' ', "-"), process.name());
            busy.push(process.end_counting(&self.profiles.join(profile))?);
        }

        // First the processes finish what the calls have left, which is no periodic work.
        std::thread::sleep(IDLE_PERIOD / 2);
        counted.iter_mut().try_for_each(|process| process.begin_counting())?;
        std::thread::sleep(IDLE_PERIOD);

        for (process, (counts, time)) in counted.into_iter().zip(busy) {
            let (idle, idle_time) = process.end_counting(&self.profiles.join("idle.callgrind"))?;
            let counts = counts.without(idle, time.div_duration_f64(idle_time));
            self.rows.push(Row { call, callers, process: process.name(), calls, counts });
        }
        Ok(())
    }
}
