//! A client of MQTT 3.1.1 that reconnects to its broker after a closed socket, and never after a refusal.

use super::machine::ClientMachine;
use crate::history::{ConnectionId, Identity, Role};

const RETRY_MS: u64 = 300;

pub(crate) struct Quitter {
    connection: ConnectionId,
}

impl Quitter {
    pub(crate) fn connect(machine: &mut ClientMachine, broker: usize) -> Self {
        let client = Identity { role: Role::Quitter, number: broker, is_durable: false, qos: [0; _] };
        let connection = machine.dial(client, broker);

        let connect = rumqttc::Connect { keep_alive: 0, ..rumqttc::Connect::new(client.client_id()) };
        connect.write(machine.output(connection)).expect("the packet is valid");
        Self { connection }
    }

    pub(crate) fn tick(&mut self, machine: &mut ClientMachine) {
        let connection = machine.connection(self.connection);
        if !connection.is_refused()
            && connection.ended_ms.is_some_and(|ended_ms| ended_ms + RETRY_MS <= machine.now_ms)
        {
            *self = Self::connect(machine, connection.broker);
        }
    }

    pub(crate) fn is_at_rest(&self, machine: &ClientMachine) -> bool {
        let connection = machine.connection(self.connection);
        connection.is_refused() || (connection.is_accepted() && connection.is_open())
    }
}
