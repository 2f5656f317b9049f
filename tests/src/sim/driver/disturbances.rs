//! Faults of the network and the disks that strike during an operator's command, and end by themselves.

use super::WorldDriver;
use crate::sim::fault::Fault;
use crate::sim::network::Host;

/// Half of the disturbances may outlast an election, and the timeouts of a write and of a client.
const LONG_MS_MAX: u64 = 12_000;
const SHORT_MS_MAX: u64 = 300;

impl WorldDriver {
    /// For every other call, plans a fault of one of the `victims` that begins within `within_ms`. Returns whether it has.
    /// A fault of a single link hits the link to `caller`, the machine of the command.
    pub(in crate::sim) fn maybe_disturb(&mut self, victims: &[Host], caller: Host, within_ms: u64) -> bool {
        if self.random.once_in(2) {
            return false;
        }

        let victim = *self.random.pick(victims).expect("a machine runs");
        let (fault, end) = self.choose_disturbance(victim, caller);
        let begin_ms = self.now_ms() + self.random.between(1, within_ms);
        let length_ms_max = if self.random.once_in(2) { LONG_MS_MAX } else { SHORT_MS_MAX };
        let end_ms = begin_ms + self.random.between(1, length_ms_max);

        self.planned.extend([(begin_ms, fault), (end_ms, end)]);
        true
    }

    /// Whether all planned faults have ended.
    pub(in crate::sim) fn is_calm(&self) -> bool {
        self.planned.is_empty()
    }

    /// A fault, and its end.
    fn choose_disturbance(&mut self, victim: Host, caller: Host) -> (Fault, Fault) {
        let mut choices = vec![
            (Fault::Stop(victim), Fault::Resume(victim)),
            (Fault::FailSync(victim), Fault::AllowSyncs(victim)),
            (Fault::FullDisk(victim), Fault::Space(victim)),
            (Fault::DiskPeriod(victim, 500), Fault::DiskPeriod(victim, 1)),
        ];
        if self.machines().len() > 1 {
            choices
                .extend([(Fault::Split(vec![victim]), Fault::Heal), (Fault::Lag(victim, 150), Fault::Widen)]);
        }
        if victim != caller {
            let of_link = [
                Fault::BlockOneWay(victim, caller),
                Fault::BlockOneWay(caller, victim),
                Fault::Break(victim, caller),
            ];
            choices.extend(of_link.map(|fault| (fault, Fault::Heal)));
        }
        self.random.pick(&choices).cloned().expect("there are choices")
    }
}
