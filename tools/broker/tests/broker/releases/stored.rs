//! The data directory of a released broker opens whole.

use tabularaft_tests::releases::{archive_to_write, archives, pack, program, unpacked};

use super::sample::{filled_broker, phone};
use crate::harness::{Broker, Client, Options, QoS, message, text};

#[tokio::test]
async fn sessions_queues_retained_messages_users_and_bans_are_all_there() {
    if let Some(archive) = archive_to_write("broker") {
        let mut broker = filled_broker(program("RELEASE_BROKER")).await;
        broker.stop().await;
        pack(broker.dir.path(), &["data"], &archive);
    }
    for (_, archive) in archives("broker") {
        let mut broker = Broker::new(1, None);
        broker.dir = unpacked(&archive);
        broker.restart().await;
        assert!(Client::try_connect(broker.mqtt, &phone("wrong")).await.is_err());
        assert!(Client::try_connect(broker.mqtt, &Options::transient("intruder")).await.is_err());

        let mut reader = broker.client("reader").await;
        reader.subscribe("state", QoS::AtLeastOnce).await;
        assert_eq!(text(&reader.receive().await.payload), "retained");
        reader.publish(message("news/3", QoS::AtLeastOnce, "new")).await;
        let mut resumed = phone("hunter2").connect(&broker).await;
        assert!(resumed.connack().session_present);
        assert_eq!(resumed.payloads_until("new").await, ["in flight", "queued"]);
    }
}
