//! A client of the demo. Each function waits for exactly one packet, and fails at any other.

use std::time::Duration;

use rumqttc::v5::mqttbytes::QoS;
use rumqttc::v5::mqttbytes::v5::{DisconnectReasonCode, LastWill, Packet, PubAckReason, SubscribeReasonCode};
use rumqttc::v5::{AsyncClient, ConnectionError, Event, EventLoop, MqttOptions, StateError};
use store_admin::toolkit::{Context, Failure, Outcome};

use super::node::DemoNode;

const PATIENCE: Duration = Duration::from_secs(30);
const QOS: QoS = QoS::AtLeastOnce;

pub(super) enum Session {
    Transient,
    /// With a will of this topic and payload.
    WithWill(&'static str, &'static str),
    Durable,
    /// Durable, and the broker must have it.
    Resumed,
}

/// Its functions return a line that says what has happened.
pub(super) struct DemoClient {
    name: String,
    requests: AsyncClient,
    events: EventLoop,
}

impl DemoClient {
    pub(super) async fn connect(id: &str, node: &DemoNode, session: Session) -> Outcome<Self> {
        let mut options = MqttOptions::new(id, node.mqtt.ip().to_string(), node.mqtt.port());
        options.set_connection_timeout(PATIENCE.as_secs()).set_keep_alive(20 * PATIENCE);
        match session {
            Session::Transient => &mut options,
            Session::WithWill(topic, payload) => {
                options.set_last_will(LastWill::new(topic, payload, QOS, false, None))
            }
            Session::Durable | Session::Resumed => {
                options.set_clean_start(false).set_session_expiry_interval(Some(3_600))
            }
        };
        let (requests, events) = AsyncClient::new(options, 1);
        let mut client = Self { name: format!("{id} on {}", node.name), requests, events };
        let resumes = matches!(session, Session::Resumed);
        client
            .expect(
                "connects",
                |got| matches!(got, Ok(Packet::ConnAck(ack)) if ack.session_present == resumes),
            )
            .await?;
        Ok(client)
    }

    pub(super) async fn subscribe(&mut self, filter: &str) -> Outcome<String> {
        self.requests.subscribe(filter, QOS).await.context(&self.name)?;
        let granted = [SubscribeReasonCode::Success(QOS)];
        self.expect(
            &format!("subscribes to {filter}"),
            |got| matches!(got, Ok(Packet::SubAck(ack)) if ack.return_codes == granted),
        )
        .await
    }

    pub(super) async fn publish(
        &mut self,
        topic: &str,
        payload: &'static str,
        retain: bool,
    ) -> Outcome<String> {
        self.requests.publish(topic, QOS, retain, payload).await.context(&self.name)?;
        let taken = [PubAckReason::Success, PubAckReason::NoMatchingSubscribers];
        let what = format!("publishes {}", describe(topic, payload, retain));
        self.expect(&what, |got| matches!(got, Ok(Packet::PubAck(ack)) if taken.contains(&ack.reason))).await
    }

    pub(super) async fn receive(&mut self, topic: &str, payload: &str, retain: bool) -> Outcome<String> {
        self.expect(&format!("receives {}", describe(topic, payload, retain)), |got| {
            matches!(got, Ok(Packet::Publish(it)) if it.topic == topic && it.payload == payload && it.retain == retain)
        })
        .await
    }

    pub(super) async fn lose_connection(mut self) -> Outcome<String> {
        self.expect("loses its connection", Result::is_err).await
    }

    pub(super) async fn lose_session(mut self) -> Outcome<String> {
        self.expect("gets DISCONNECT 0x8E: session taken over", |got| match got {
            Err(ConnectionError::MqttState(StateError::ServerDisconnect { reason_code, .. })) => {
                *reason_code == DisconnectReasonCode::SessionTakenOver
            }
            _ => false,
        })
        .await
    }

    async fn expect(
        &mut self,
        what: &str,
        is_it: impl Fn(&Result<Packet, ConnectionError>) -> bool,
    ) -> Outcome<String> {
        let line = format!("{} {what}", self.name);
        let next = async {
            loop {
                if let Event::Incoming(packet) = self.events.poll().await? {
                    return Ok(packet);
                }
            }
        };
        match tokio::time::timeout(PATIENCE, next).await {
            Ok(got) if is_it(&got) => Ok(line),
            Ok(got) => Err(Failure::new(format!("expected that {line}, but it got {got:?}"))),
            Err(_) => Err(Failure::new(format!("expected that {line}, but nothing came for {PATIENCE:?}"))),
        }
    }
}

fn describe(topic: &str, payload: &str, retain: bool) -> String {
    format!("{topic} {payload:?}{}", if retain { ", retained" } else { "" })
}
