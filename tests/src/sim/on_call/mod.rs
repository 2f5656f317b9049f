//! A cluster meets a volume that is too small for a bulk write, or faults that last until somebody acts. An operator follows the
//! next step of the status literally, while clients write.
//!
//! The oracle knows only which faults it has made, which writes were acknowledged, and what the simulated disks have refused.

mod bulk_writes;
mod clients;
mod faults;
pub(super) mod operator;
#[cfg(test)]
mod scenarios;
mod site;

use tabularaft::internal::simulation::{self, Mutation};

use self::site::Site;
use super::discovering::trials::Figures;

pub(super) const BUGS: [Mutation; 3] =
    [Mutation::VolumeUnwatched, Mutation::AnswersTakenForWork, Mutation::ReplacementAdvised];

pub(super) fn run_with(seed: u64, bug: Option<Mutation>) -> Result<Figures, String> {
    let mut site = Site::new(seed);
    simulation::mutate(bug);

    let outcome = site.form().and_then(|()| match site.random.once_in(3) {
        true => site.try_bulk_write(),
        false => site.suffer_faults(),
    });
    site.world.conclude(outcome).map(|()| site.figures)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn no_volume_fills_and_each_lasting_fault_has_a_step() {
        for seed in 0..12 {
            run_with(seed, None).unwrap();
        }
    }
}
