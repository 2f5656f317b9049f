//! The parts that `broker ctl` and `broker demo` share with this program. Nothing of it is stable.

pub use crate::args::{ClusterCommand, DiscoveryCommand, GlobalArgs, RemoveArgs, VERSION, wrap_long_help};
pub use crate::commands::attend::{attend, check_backups};
pub use crate::commands::cluster::run as cluster;
pub use crate::commands::demo::{NodeProcess, Steps, interrupted, log_tail, until};
pub use crate::commands::node::discovery;
pub use crate::failure::{Context, Failure, Outcome, exit_code};
pub use crate::log_output::{LogFormat, end_log, log_as, say};
pub use crate::output::{Columns, duration, print, print_json, reason_not_ready, word};
pub use crate::session::{connect, read_secret, secret_in};
