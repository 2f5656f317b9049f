//! Sessions under wrong clocks. A long session outlasts each test, and a short session must still expire.

use rumqttc::v5::mqttbytes::v5::{Filter, Packet, Publish, PublishProperties, Subscribe};

use crate::brokers::Brokers;
use crate::clients::machine::{ClientMachine, EXPIRY_S, Farewell, qos};
use crate::history::{Identity, Role};

const DAY_MS: i64 = 86_400_000;
const SHORT_S: u32 = 3;

struct ClockTest {
    machine: ClientMachine,
    brokers: Brokers,
}

impl ClockTest {
    fn new(count: usize) -> Self {
        let brokers = Brokers::form(0, count, String::new());
        Self { machine: ClientMachine::new(0, brokers.world.network.clone()), brokers }
    }

    fn advance(&mut self, ms: u64) {
        for _ in 0..ms {
            self.brokers.tick();
            self.machine.tick(self.brokers.world.now_ms());
        }
    }

    fn set_clock(&mut self, host: usize, ahead_ms: i64) {
        self.brokers.world.skews_ms.insert(host, ahead_ms.max(-(self.brokers.world.unix_ms() as i64)));
    }

    fn reboot(&mut self, host: usize, ahead_ms: i64) {
        self.brokers.world.machine(host).kill();
        self.set_clock(host, ahead_ms);
        self.brokers.start(host);
    }

    /// Connects and leaves. Returns whether the session was present.
    fn visit(&mut self, host: usize, number: usize, expiry_s: u32) -> bool {
        for _ in 0..100 {
            let id = self
                .machine
                .dial(Identity { role: Role::Device, number, is_durable: true, qos: [0; _] }, host);
            self.machine.send_connect(id, expiry_s, None, None);
            while self.machine.connection(id).is_open() && !self.machine.connection(id).is_accepted() {
                self.advance(1);
            }

            let connack = self.machine.connection(id).connack.filter(|connack| connack.is_accepted);
            self.machine.leave(id, Farewell::Close);
            self.advance(100);
            if let Some(connack) = connack {
                return connack.has_session;
            }
        }
        panic!("broker {host} serves nobody");
    }

    fn begin_sessions(&mut self, host: usize) {
        assert!(!self.visit(host, 0, EXPIRY_S) && !self.visit(host, 1, SHORT_S));
    }

    /// Whether the long session and the short session are present, some time after the short session's expiry.
    fn sessions_later(&mut self, host: usize) -> [bool; 2] {
        self.advance(8_000);
        [self.visit(host, 0, EXPIRY_S), self.visit(host, 1, SHORT_S)]
    }
}

#[test]
fn a_single_broker_keeps_its_sessions_when_it_boots_in_1970() {
    for is_set_by_reboot in [false, true] {
        let mut test = ClockTest::new(1);
        test.visit(0, 2, EXPIRY_S);
        test.reboot(0, i64::MIN);
        test.begin_sessions(0);
        test.advance(1_000);

        if is_set_by_reboot {
            test.reboot(0, 0)
        } else {
            test.set_clock(0, 0)
        }
        assert_eq!(test.sessions_later(0), [true, false]);
        assert!(test.visit(0, 2, EXPIRY_S));
    }
}

#[test]
fn a_single_broker_expires_its_sessions_on_time_when_its_clock_is_set() {
    for (ahead_ms, is_set_by_reboot) in [(-DAY_MS, false), (DAY_MS, false), (DAY_MS, true)] {
        let mut test = ClockTest::new(1);
        test.reboot(0, ahead_ms);
        test.begin_sessions(0);

        if is_set_by_reboot {
            test.reboot(0, 0)
        } else {
            test.set_clock(0, 0)
        }
        assert_eq!(test.sessions_later(0), [true, false], "{ahead_ms} ms ahead");
    }
}

#[test]
fn one_wrong_clock_changes_nothing_while_a_voter_with_a_right_clock_is_down() {
    for (wrong, ahead_ms) in [(0, -DAY_MS), (0, DAY_MS), (1, -DAY_MS), (1, DAY_MS)] {
        let mut test = ClockTest::new(3);
        test.advance(2_000);
        test.brokers.world.machine(2).kill();
        test.reboot(wrong, ahead_ms);
        test.begin_sessions(wrong);
        assert_eq!(test.sessions_later(wrong), [true, false], "{ahead_ms} ms ahead at {wrong}");

        test.brokers.start(2);
        assert_eq!(test.sessions_later(2), [true, false], "{ahead_ms} ms ahead at {wrong}");
    }
}

#[test]
fn a_message_that_is_published_right_after_the_clock_was_set_keeps_its_whole_lifetime() {
    let mut test = ClockTest::new(1);
    test.reboot(0, i64::MIN);
    test.advance(3_000);
    let id = test.machine.dial(Identity { role: Role::Device, number: 0, is_durable: false, qos: [0; _] }, 0);
    test.machine.send_connect(id, 0, None, None);
    test.advance(130);

    test.set_clock(0, 0);
    let properties = PublishProperties { message_expiry_interval: Some(EXPIRY_S), ..Default::default() };
    let message = Publish { retain: true, ..Publish::new("lamp", qos(0), "on", Some(properties)) };
    test.machine.send(id, &Packet::Publish(message));
    test.advance(3_000);

    test.machine.send(
        id,
        &Packet::Subscribe(Subscribe { pkid: 1, ..Subscribe::new(Filter::new("lamp", qos(0)), None) }),
    );
    test.advance(200);
    assert!(matches!(test.machine.receive(id).last(), Some(Packet::Publish(_))));
}
