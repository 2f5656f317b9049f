//! How many connections a node serves, so that clients cannot crowd out members and operators.
//!
//! | who | limit | beyond the limit |
//! |---|---|---|
//! | members | none | |
//! | clients | `clients_max`, and no descriptor of the [reserve](crate::transport::net::open_files) | the newcomer is refused |
//! | guests: operators, and clients without a seat | `GUESTS_MAX` | the guest of the lowest [`Rank`] is disconnected |
//!
//! An operator and a typed client send the same hello, so their first request tells them apart.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use super::known_addresses::KnownAddresses;
use crate::base::counters::Count;
use crate::base::{logging, runtime};
use crate::transport::fault_log::{FaultLog, Report};
use crate::transport::net::open_files::OpenFiles;
use crate::transport::{Hello, Lane, Refusal, Role};

/// The default of the setting `clients_max`.
pub const CLIENTS_MAX_DEFAULT: u32 = 10_000;
/// How many connections of operators and of refused clients stay open.
const GUESTS_MAX: usize = 1_024;
/// A client whose socket lies in the reserve is disconnected at a refusal after this time. Its next socket may lie below.
const REDIAL_AFTER: Duration = Duration::from_secs(5);

/// The connections of all listeners of a node, except those of members.
pub struct Seats {
    pub clients_max: u32,
    /// The connections of clients that were refused.
    pub refused: Count,
    taken: Mutex<Taken>,
    refusals: FaultLog,
}

#[derive(Default)]
struct Taken {
    /// Invariant: `clients <= clients_max`.
    clients: u32,
    last_turn: u64,
    guests: Guests,
    guests_in_reserve: Guests,
}

/// The first guest is the next to be disconnected.
type Guests = BTreeMap<(Rank, u64), Arc<Notify>>;

/// Guests of a lower rank are disconnected first. Within a rank, the guest that has been silent for longest goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    RefusedClient,
    /// It has sent no request yet.
    Unknown,
    Operator,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    /// It counts nowhere: a member, or a dialer that has no seat yet.
    Uncounted,
    /// It has sent no request yet, and counts as a client. So clients that reconnect together disconnect no guest.
    Presumed,
    Client,
    Guest(Rank, u64),
}

/// Why a client gets no seat. Wire format: add, never change or reuse a variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum NoSeat {
    #[error("it serves its limit of {0} clients; raise its setting clients_max, or add a voter")]
    Clients(u32),
    #[error(
        "its process nears the limit of {0} open files, and keeps the rest for members and operators; raise that \
         limit (`ulimit -n`)"
    )]
    OpenFiles(u64),
}

/// The place of one connection, which is free again when this is dropped.
pub struct Seat {
    seats: Arc<Seats>,
    known_addresses: Arc<KnownAddresses>,
    from: IpAddr,
    files: OpenFiles,
    since: Instant,
    standing: Mutex<Standing>,
    lost: Arc<Notify>,
}

impl Seats {
    pub fn new(clients_max: u32) -> Self {
        Self {
            clients_max,
            refused: Count::default(),
            taken: Mutex::default(),
            refusals: FaultLog::default(),
        }
    }

    /// How many clients are connected.
    pub fn clients(&self) -> u32 {
        self.taken.lock().clients
    }
}

impl Seat {
    /// Seats a dialer that has been admitted. Only a client of services is refused here.
    pub(crate) fn take(
        seats: &Arc<Seats>,
        known_addresses: &Arc<KnownAddresses>,
        hello: &Hello,
        from: IpAddr,
        files: OpenFiles,
    ) -> Result<Self, Refusal> {
        let seat = Self {
            seats: Arc::clone(seats),
            known_addresses: Arc::clone(known_addresses),
            from,
            files,
            since: runtime::now(),
            standing: Mutex::new(Standing::Uncounted),
            lost: Arc::default(),
        };

        // A member calls services in the role of a client, but with its name.
        if hello.role == Role::Member || hello.from.name.is_some() {
            seat.known_addresses.note(from);
        } else if hello.lane == Lane::Calls {
            let mut standing = seat.standing.lock();
            if seat.count_as_client(&mut standing, Standing::Presumed).is_err() {
                seat.become_guest(&mut standing, Rank::Unknown);
            }
        } else {
            seat.claim_for_client().map_err(|_| Refusal::Busy { limit: seat.seats.clients() as usize })?;
        }
        Ok(seat)
    }

    /// Notes an administrative request. A client that sends such a request remains a client.
    pub fn note_operator(&self) {
        let mut standing = self.standing.lock();
        if matches!(*standing, Standing::Presumed | Standing::Guest(..)) {
            self.known_addresses.note(self.from);
            self.become_guest(&mut standing, Rank::Operator);
        }
    }

    /// Called for each request of a remote table. A refused client stays connected, so that no request of it has an unknown
    /// outcome, and gets a seat as soon as one is free.
    pub fn admit_client(&self) -> Result<(), NoSeat> {
        let mut standing = self.standing.lock();
        match *standing {
            Standing::Uncounted | Standing::Client => Ok(()),
            Standing::Presumed => {
                *standing = Standing::Client;
                Ok(())
            }
            Standing::Guest(rank, _) => {
                let Err(why) = self.count_as_client(&mut standing, Standing::Client) else { return Ok(()) };
                if rank != Rank::RefusedClient {
                    self.report(why);
                    self.become_guest(&mut standing, Rank::RefusedClient);
                }
                if self.files.is_in_reserve() && runtime::now() >= self.since + REDIAL_AFTER {
                    self.lost.notify_one();
                }
                Err(why)
            }
        }
    }

    /// Resolves when the connection is to be closed in favour of another.
    pub(crate) async fn lost(&self) {
        self.lost.notified().await;
    }

    fn claim_for_client(&self) -> Result<(), NoSeat> {
        self.count_as_client(&mut self.standing.lock(), Standing::Client).inspect_err(|why| self.report(*why))
    }

    fn count_as_client(&self, standing: &mut Standing, new: Standing) -> Result<(), NoSeat> {
        let mut taken = self.seats.taken.lock();
        if taken.clients >= self.seats.clients_max {
            return Err(NoSeat::Clients(self.seats.clients_max));
        }
        if self.files.is_in_reserve() {
            return Err(NoSeat::OpenFiles(self.files.limit));
        }

        taken.release(*standing, self.files);
        taken.clients += 1;
        *standing = new;
        Ok(())
    }

    fn become_guest(&self, standing: &mut Standing, rank: Rank) {
        let mut taken = self.seats.taken.lock();
        taken.release(*standing, self.files);
        taken.last_turn += 1;
        let turn = taken.last_turn;

        let limit =
            if self.files.is_in_reserve() { self.files.share_of_reserve(GUESTS_MAX) } else { GUESTS_MAX };
        let guests = taken.guests_like(self.files);
        if guests.len() >= limit
            && let Some((_, lost)) = guests.pop_first()
        {
            lost.notify_one();
        }
        guests.insert((rank, turn), Arc::clone(&self.lost));
        *standing = Standing::Guest(rank, turn);
    }

    fn report(&self, why: NoSeat) {
        self.seats.refused.add(1);
        if let Some(Report { times, .. }) = self.seats.refusals.note("clients", "no seat") {
            logging::warn!(from = %self.from, %why, times, "the node refuses a client");
        }
    }
}

impl Taken {
    fn release(&mut self, standing: Standing, files: OpenFiles) {
        match standing {
            Standing::Uncounted => {}
            Standing::Presumed | Standing::Client => self.clients -= 1,
            Standing::Guest(rank, turn) => drop(self.guests_like(files).remove(&(rank, turn))),
        }
    }

    fn guests_like(&mut self, files: OpenFiles) -> &mut Guests {
        if files.is_in_reserve() { &mut self.guests_in_reserve } else { &mut self.guests }
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.seats.taken.lock().release(*self.standing.get_mut(), self.files);
    }
}

impl fmt::Debug for Seat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Seat").field("standing", &*self.standing.lock()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;
    use crate::transport::PeerIdentity;

    /// The reserve begins at descriptor 48, and has room for four guests.
    const IN_RESERVE: OpenFiles = OpenFiles { descriptor: 48, limit: 64 };

    struct Config {
        seats: Arc<Seats>,
        known_addresses: Arc<KnownAddresses>,
    }

    fn with_limit(clients_max: u32) -> Config {
        Config { seats: Arc::new(Seats::new(clients_max)), known_addresses: Arc::default() }
    }

    fn dial(config: &Config, role: Role, lane: Lane, files: OpenFiles) -> Result<Seat, Refusal> {
        let from = PeerIdentity::client();
        let hello = Hello {
            feature_level: 1,
            cluster_name: String::new(),
            cluster_id: None,
            from,
            role,
            lane,
            wants: None,
        };
        Seat::take(&config.seats, &config.known_addresses, &hello, IpAddr::from([10, 0, 0, 1]), files)
    }

    fn outsider(config: &Config, files: OpenFiles) -> Seat {
        dial(config, Role::Client, Lane::Calls, files).unwrap()
    }

    fn is_lost(seat: &Seat) -> bool {
        seat.lost().now_or_never().is_some()
    }

    #[test]
    fn only_clients_count_and_a_refused_client_gets_the_next_free_seat() {
        let config = with_limit(1);
        let operator = outsider(&config, OpenFiles::UNLIMITED);
        operator.note_operator();
        let first = outsider(&config, OpenFiles::UNLIMITED);
        first.admit_client().unwrap();
        first.note_operator();

        let second = outsider(&config, OpenFiles::UNLIMITED);
        assert_eq!([second.admit_client(), second.admit_client()], [Err(NoSeat::Clients(1)); 2]);
        assert_eq!((config.seats.clients(), config.seats.refused.get()), (1, 1));
        let service_client = dial(&config, Role::Client, Lane::Services, OpenFiles::UNLIMITED);
        assert_eq!(service_client.unwrap_err(), Refusal::Busy { limit: 1 });
        dial(&config, Role::Member, Lane::Calls, IN_RESERVE).unwrap().admit_client().unwrap();

        drop(first);
        second.admit_client().unwrap();
        drop((second, operator));
        let taken = config.seats.taken.lock();
        assert_eq!((taken.clients, taken.guests.len()), (0, 0));
    }

    #[test]
    fn no_client_keeps_a_descriptor_of_the_reserve() {
        let config = with_limit(100);
        outsider(&config, OpenFiles { descriptor: 47, ..IN_RESERVE }).admit_client().unwrap();
        assert_eq!(outsider(&config, IN_RESERVE).admit_client(), Err(NoSeat::OpenFiles(64)));
    }

    #[test]
    fn refused_clients_give_way_to_operators_and_then_the_longest_silent_operator_does() {
        let config = with_limit(100);
        let operator = || {
            let seat = outsider(&config, IN_RESERVE);
            seat.note_operator();
            seat
        };
        let mut operators = vec![operator(), operator()];
        let refused: Vec<_> = (0..50)
            .map(|_| outsider(&config, IN_RESERVE))
            .inspect(|seat| assert!(seat.admit_client().is_err()))
            .collect();

        operators.extend([operator(), operator()]);
        assert!(refused.iter().all(is_lost));
        assert!(!operators.iter().any(is_lost));

        operators[0].note_operator();
        operators.push(operator());
        assert_eq!(operators.iter().map(is_lost).collect::<Vec<_>>(), [false, true, false, false, false]);
    }

    #[test]
    fn the_address_of_a_client_gets_no_handshake_slots_of_members() {
        let config = with_limit(1);
        let seat = outsider(&config, OpenFiles::UNLIMITED);
        seat.admit_client().unwrap();
        assert!(!config.known_addresses.contains(seat.from));

        outsider(&config, OpenFiles::UNLIMITED).note_operator();
        assert!(config.known_addresses.contains(seat.from));
    }
}
