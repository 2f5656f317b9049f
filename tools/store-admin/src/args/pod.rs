//! The settings in which the pods of one cluster differ. `node run` and `broker run` share these flags.

use clap::Args;
use tabularaft::NodeConfig;

/// Flags with variables, so that all pods can share one settings file.
#[derive(Debug, Default, Args)]
pub struct PodArgs {
    /// The node's zone (failure domain), such as an availability zone
    #[arg(long, value_name = "ZONE", env = "STORE_NODE_ZONE")]
    zone: Option<String>,
    /// The node's application roles, separated by commas.
    ///
    /// Roles are labels that tell the application what a node is for. Roles do not decide whether a node
    /// votes.
    #[arg(long = "role", value_name = "ROLES", env = "STORE_NODE_ROLES", value_delimiter = ',')]
    roles: Vec<String>,
    /// Run as a diskless learner that is removed once it is down.
    ///
    /// Use the flag for nodes that come and go, such as the pods of a service that scales. A disposable node
    /// never votes, and forms no cluster.
    #[arg(long, value_name = "BOOL", env = "STORE_NODE_DISPOSABLE", value_parser = switch)]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    disposable: Option<Switch>,
}

/// `None` for an empty value.
#[derive(Debug, Clone, Copy)]
struct Switch(Option<bool>);

fn switch(text: &str) -> Result<Switch, &'static str> {
    match text.trim().to_ascii_lowercase().as_str() {
        "" => Ok(Switch(None)),
        "true" | "yes" | "on" | "1" => Ok(Switch(Some(true))),
        "false" | "no" | "off" | "0" => Ok(Switch(Some(false))),
        _ => Err("write true or false"),
    }
}

impl PodArgs {
    /// Overrides the settings. An empty value counts as absent, as the variable for a label that a pod lacks is empty.
    pub fn apply_to(&self, config: &mut NodeConfig) {
        config.disposable = self.disposable.and_then(|switch| switch.0).unwrap_or(config.disposable);
        if let Some(zone) = self.zone.as_ref().filter(|zone| !zone.is_empty()) {
            config.zone = Some(zone.clone());
        }

        let mut roles = self.roles.iter().map(|role| role.trim()).filter(|role| !role.is_empty()).peekable();
        if roles.peek().is_some() {
            config.roles = roles.map(str::to_owned).collect();
        }
    }
}
