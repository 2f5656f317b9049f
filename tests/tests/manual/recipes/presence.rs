//! Every connected user is listed, and the users of a dead node disappear.
#![allow(dead_code, reason = "the documentation tests run the program's `main`")]

include!("programs/presence.rs");

use super::trial::{Application, Caller, NODES, OWNER_GRACE, Trial, seeds};

const ROOM: &str = "lobby";

/// Each user with the node of the connection. Users connect to several nodes, and come back after a restart.
#[derive(Clone, Default)]
struct Connections(Arc<parking_lot::Mutex<BTreeSet<(String, usize)>>>);

impl Connections {
    fn users(&self) -> BTreeSet<String> {
        self.0.lock().iter().map(|(user, _)| user.clone()).collect()
    }
}

impl Application for Connections {
    async fn call(self, node: Node, mut caller: Caller) -> Result<(), Error> {
        let rooms = Rooms::open(node).await?;
        let mut own = BTreeSet::new();
        while caller.goes_on().await {
            let user = format!("user {} of group {}", caller.below(20), caller.number);
            if own.remove(&user) {
                while rooms.leave(ROOM, &user).await.is_err() {}
                self.0.lock().remove(&(user, caller.at));
            } else {
                while rooms.enter(ROOM, &user).await.is_err() {}
                self.0.lock().insert((user.clone(), caller.at));
                own.insert(user);
            }

            let listed = rooms.users(ROOM)?;
            caller.require(own.is_subset(&listed), || {
                format!("{own:?} are connected, and {listed:?} are listed")
            });
        }
        Ok(())
    }

    fn node_has_died(&self, dead: usize) {
        self.0.lock().retain(|(_, at)| *at != dead);
    }
}

fn await_listing(trial: &mut Trial<Connections>, rooms: &[Rooms], users: &BTreeSet<String>) {
    assert!(!users.is_empty());
    let is_listed = |rooms: &Rooms| rooms.users(ROOM).unwrap() == *users;
    trial.cluster.wait_until("exactly the connected users are listed", |_| rooms.iter().all(is_listed));
}

#[test]
fn exactly_the_connected_users_are_listed() {
    for seed in seeds() {
        let connections = Connections::default();
        let mut trial = Trial::through_restarts(seed, connections.clone());
        trial.end_calls();
        let rooms: Vec<_> = (0..NODES).map(|at| trial.cluster.run(at, Rooms::open).unwrap()).collect();
        await_listing(&mut trial, &rooms, &connections.users());

        let users = connections.users();
        trial.cluster.partition(&[0]);
        trial.advance(2 * OWNER_GRACE);
        connections.node_has_died(0);
        assert_ne!(connections.users(), users, "some users are connected only to that node");
        await_listing(&mut trial, &rooms[1..], &connections.users());

        trial.cluster.heal();
        await_listing(&mut trial, &rooms, &users);
    }
}
