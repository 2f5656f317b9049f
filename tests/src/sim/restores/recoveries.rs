//! The events that continue a cluster from the disk of one survivor.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tabularaft::internal::store::os::threads::OsThreads;
use tabularaft::recover::{RecoverError, Survivor};

use super::operator::{Operator, SpareSurvivor};
use crate::sim::machine::Machine;
use crate::sim::network::Host;

impl Operator {
    /// Loses all machines but one, which may lag. Another machine's disk is put aside; of a single node, a snapshot.
    pub(super) fn recover(&mut self) -> Result<(), String> {
        let host = self.site.any_host();
        let spare_host = (host + 1) % self.site.hosts().end;
        let lagging = self.site.any_host();
        self.site.world.partition(&[lagging]);
        self.site.pass_up_to(200)?;
        for host in self.site.hosts() {
            self.site.kill(host);
        }
        self.site.world.network.wires().heal();

        self.leave_history();
        self.site.outside.lock().ledger.history.doubt_since_audit();
        self.spare = Some(SpareSurvivor {
            host: spare_host,
            disk: self.site.world.machine(spare_host).disk.copy(),
            history: self.site.outside.lock().ledger.history.clone(),
            seen: self.seen.clone(),
        });

        self.site.note(format!("the majority is lost; machine {lagging} lagged"));
        self.count("recoveries");
        self.continue_from(host)
    }

    /// Gives the present cluster up for the disk that the last recovery put aside.
    pub(super) fn recover_from_spare(&mut self) -> Result<(), String> {
        // After two recoveries that the survivor does not know, nothing is promised (rare-failures.md, "Limits of epochs").
        let highest_epoch = self.highest_epoch;
        let Some(spare) = self.spare.take().filter(|spare| highest_epoch <= spare.seen.epoch + 1) else {
            return self.recover();
        };
        self.site.note("all machines are lost, and the disk that was put aside is put back");
        self.site.lose_everything();
        self.site.world.machine(spare.host).disk.put_back(&spare.disk);

        self.leave_history();
        self.site.outside.lock().ledger.history = spare.history;
        self.seen = spare.seen;
        self.count("recoveries from a second survivor");
        self.continue_from(spare.host)
    }

    fn continue_from(&mut self, survivor: Host) -> Result<(), String> {
        for host in self.site.hosts().filter(|host| *host != survivor) {
            self.site.world.machine(host).disk.wipe();
        }
        for build in self.site.builds() {
            self.authorize_start(build, self.seen.record_version);
        }

        self.site.note(format!("machine {survivor} is recovered"));
        recover_offline(self.site.world.machine(survivor))
            .map_err(|error| format!("`recover` fails: {error}"))?;
        self.site.start_first(survivor)?;
        self.site.join_others(survivor)
    }
}

/// A recovery blocks until its log is written, so it needs real threads. No node runs meanwhile.
pub(in crate::sim) fn recover_offline(machine: &Machine) -> Result<(), RecoverError> {
    let is_alive = Arc::new(AtomicBool::new(true));
    let disk = Arc::new(machine.disk.mount(Arc::clone(&is_alive)));
    let survivor =
        Survivor::open_on(Path::new("/data"), disk, Arc::new(OsThreads), machine.boot_id())?.skip_ids(0);
    let plan = survivor.plan(std::slice::from_ref(&machine.name))?;
    survivor.recover(&plan)?;
    is_alive.store(false, Ordering::Relaxed);
    Ok(())
}
