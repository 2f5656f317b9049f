//! What a client says in its CONNECT.

use super::packets::{Connect, ConnectProperties, LastWill, LastWillProperties, Login, Packet};
use super::{Broker, Client, QoS};

#[derive(Debug, Clone)]
pub(crate) struct Options {
    pub(crate) id: String,
    pub(crate) clean_start: bool,
    pub(crate) keep_alive_s: u16,
    pub(crate) properties: ConnectProperties,
    pub(crate) will: Option<LastWill>,
    pub(crate) login: Option<Login>,
}

impl Options {
    /// A new session that ends with its connection. It has no keep-alive.
    pub(crate) fn transient(id: &str) -> Self {
        let properties = ConnectProperties::new();
        Self { id: id.to_owned(), clean_start: true, keep_alive_s: 0, properties, will: None, login: None }
    }

    /// Resumes a session, or begins one that outlives the test.
    pub(crate) fn durable(id: &str) -> Self {
        Self { clean_start: false, ..Self::transient(id) }.expiry_s(86_400)
    }

    pub(crate) fn expiry_s(mut self, expiry_s: u32) -> Self {
        self.properties.session_expiry_interval = Some(expiry_s);
        self
    }

    /// A will of QoS 1 whose payload is the client id.
    pub(crate) fn will(mut self, topic: &str, delay_s: u32) -> Self {
        let properties = LastWillProperties {
            delay_interval: Some(delay_s),
            payload_format_indicator: None,
            message_expiry_interval: None,
            content_type: None,
            response_topic: None,
            correlation_data: None,
            user_properties: Vec::new(),
        };
        self.will = Some(LastWill::new(topic, self.id.as_str(), QoS::AtLeastOnce, false, Some(properties)));
        self
    }

    pub(crate) fn retained_will(mut self, topic: &str, payload: &str) -> Self {
        self.will = Some(LastWill::new(topic, payload, QoS::AtLeastOnce, true, None));
        self
    }

    pub(crate) fn packet(&self) -> Packet {
        let Self { id, clean_start, keep_alive_s, properties, will, login } = self.clone();
        let connect =
            Connect { client_id: id, clean_start, keep_alive: keep_alive_s, properties: Some(properties) };
        Packet::Connect(connect, will, login)
    }

    pub(crate) async fn connect(&self, broker: &Broker) -> Client {
        let client = Client::try_connect(broker.mqtt, self).await;
        client.unwrap_or_else(|why| panic!("{} cannot connect to {}: {why}", self.id, broker.name))
    }
}
