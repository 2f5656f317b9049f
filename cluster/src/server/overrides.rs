//! The settings that a method of the builder has given, and that a later `NodeBuilder::config` must not reset.

use tabularaft_discovery::Form;
use tabularaft_engine::config::node::NodeConfig;

#[derive(Default)]
pub(super) struct Overrides {
    pub(super) form: Option<Form>,
    pub(super) disposable: bool,
    pub(super) clients_max: Option<u32>,
    pub(super) keep_discarded_days: Option<u32>,
}

impl Overrides {
    pub(super) fn apply_to(&self, config: &mut NodeConfig) {
        config.discovery.form = self.form.or(config.discovery.form);
        config.disposable |= self.disposable;
        config.clients_max = self.clients_max.unwrap_or(config.clients_max);
        config.keep_discarded_days = self.keep_discarded_days.unwrap_or(config.keep_discarded_days);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::handle::Node;

    #[tokio::test]
    async fn a_method_of_the_builder_survives_a_later_config_and_leaves_its_other_settings() {
        let config = NodeConfig { clients_max: 5, keep_discarded_days: 2, ..NodeConfig::default() };
        let builder = || Node::builder("n1@localhost").diskless().listen("127.0.0.1:0");

        let node = builder().clients_max(3).config(config.clone()).start().await.unwrap();
        assert_eq!((node.inner.transport.seats.clients_max, node.inner.config.keep_discarded_days), (3, 2));
        node.shutdown().await;

        let refused = builder().disposable().config(config).start().await.unwrap_err().to_string();
        assert!(refused.contains("a disposable node forms no cluster"), "{refused}");
    }
}
