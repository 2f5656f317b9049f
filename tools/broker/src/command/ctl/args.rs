//! The command line of `broker ctl`: nothing but flags and their help.

use std::convert::Infallible;
use std::ffi::OsString;
use std::net::IpAddr;
use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, ValueEnum, value_parser};
use store_admin::toolkit::{ClusterCommand, DiscoveryCommand, Failure, GlobalArgs, Outcome};
use tabularaft::NodeName;

use crate::control::listing::ROWS_MAX;
use crate::mqtt::topic;

#[derive(Args)]
#[command(next_help_heading = "Options of all commands")]
pub(crate) struct CtlArgs {
    /// Print JSON
    #[arg(long, global = true)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) global: GlobalArgs,
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Subcommand)]
pub(super) enum Command {
    /// Shows the state of all brokers; exits with 1, and says why, unless the one at --node is ready
    Status,
    /// Shows the counters of all brokers
    Broker,
    /// Shows and changes who belongs to the cluster
    #[command(subcommand)]
    #[command(mut_subcommands(describe_leave))]
    Cluster(Cluster),
    /// Runs a command of store-admin, such as `node drain` or `backup FILE`
    #[command(disable_help_flag = true)]
    Store {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Lists and shows the connected clients
    Clients(Noun<Clients>),
    /// Lists, shows and discards the sessions that are durable or have a will
    Sessions(Noun<Sessions>),
    /// Lists the subscriptions of all clients
    Subscriptions(Noun<Infallible>),
    /// Lists the topics for which each node has subscribers
    Routes(Noun<Infallible>),
    /// Lists the topics and filters that have subscribers
    Topics(Noun<Infallible>),
    /// Lists, shows and deletes retained messages
    Retained(Noun<Retained>),
    /// Lists the ports for clients
    Listeners(Noun<Infallible>),
    /// Lists and changes users; passwords are read from stdin
    Users(Noun<Users>),
    /// Disconnects a client; its session stays, and it may connect again
    Kick { client: String },
    /// Lists, adds and deletes bans
    Ban(Noun<Bans>),
    /// Prints packets as they pass any broker, until Ctrl-C
    Trace {
        #[command(subcommand)]
        of: Traced,
        /// End after this many lines
        #[arg(long, value_name = "N", global = true)]
        limit: Option<usize>,
    },
}

#[derive(Args)]
pub(super) struct Noun<C: Subcommand> {
    #[command(subcommand)]
    verb: Option<Verb<C>>,
    #[command(flatten)]
    list: ListArgs,
}

impl<C: Subcommand> Noun<C> {
    pub(super) fn verb(self) -> Verb<C> {
        match self.verb {
            None => Verb::List(self.list),
            // The flags may stand on either side of `list`.
            Some(Verb::List(ListArgs { limit, filter, topic })) => Verb::List(ListArgs {
                limit: limit.or(self.list.limit),
                filter: filter.or(self.list.filter),
                topic: topic.or(self.list.topic),
            }),
            Some(other) => other,
        }
    }
}

#[derive(Subcommand)]
pub(super) enum Verb<C: Subcommand> {
    /// Lists them; this is the default
    List(ListArgs),
    #[command(flatten)]
    Other(C),
}

#[derive(Args)]
pub(super) struct ListArgs {
    /// Print at most this many rows; by default 100
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=i64::from(ROWS_MAX)))]
    pub(super) limit: Option<u16>,
    /// Only rows that contain this text, such as a part of a client id, a user or a node
    #[arg(long, value_name = "TEXT")]
    pub(super) filter: Option<String>,
    /// Only rows whose topic this filter matches, or whose filter matches this topic
    #[arg(long, value_name = "FILTER", value_parser = pattern)]
    pub(super) topic: Option<String>,
}

#[derive(Subcommand)]
pub(super) enum Cluster {
    #[command(flatten)]
    Store(ClusterCommand),
    /// Takes a node out of the cluster, dead or alive; the same as `remove --live`
    ForceLeave {
        #[arg(value_name = "NAME@HOST")]
        name: NodeName,
    },
    /// Shows and controls how the node at --node finds its cluster
    #[command(subcommand)]
    Discovery(DiscoveryCommand),
}

#[derive(Subcommand)]
pub(super) enum Clients {
    /// Prints the connection of one client id, with its session and its subscriptions
    Show { client: String },
}

#[derive(Subcommand)]
pub(super) enum Sessions {
    /// Prints the session of one client id, with its connection and its subscriptions
    Show { client: String },
    /// Disconnects the client, and deletes its session with its subscriptions and queued messages
    Discard { client: String },
}

#[derive(Subcommand)]
pub(super) enum Retained {
    /// Prints the payload
    Show { topic: String },
    /// Deletes the message of one topic; subscribers are not notified
    Delete { topic: String },
}

#[derive(Subcommand)]
pub(super) enum Users {
    /// Adds a user
    Add(UserName),
    /// Changes the password of a user
    Set(UserName),
    /// Deletes a user; its open connections are not closed
    Delete { name: String },
    /// Adds or replaces the users of a file with lines of NAME:HASH, such as a password file of mosquitto
    Import { file: PathBuf },
    /// Prints a line for `auth.users_file` or `import`; needs no broker
    Hash(UserName),
}

#[derive(Args)]
pub(super) struct UserName {
    #[arg(value_parser = user_name)]
    pub(super) name: String,
}

#[derive(Subcommand)]
pub(super) enum Bans {
    /// Refuses new connections, and closes the present ones
    Add {
        #[command(flatten)]
        subject: Subject,
        /// Such as 90s, 15m, 12h or 7d; without it, until the ban is deleted
        #[arg(long = "for", value_name = "DURATION", value_parser = seconds)]
        seconds: Option<u32>,
    },
    /// Ends a ban
    Delete(Subject),
}

#[derive(Args)]
pub(super) struct Subject {
    kind: SubjectKind,
    /// A client id, a user name or an IP address
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    value: String,
}

#[derive(Clone, ValueEnum)]
enum SubjectKind {
    Client,
    User,
    Address,
}

impl Subject {
    /// As `Client::ban_subjects` spells it.
    pub(super) fn key(&self) -> Outcome<String> {
        let Self { kind, value } = self;
        match (kind, value.parse::<IpAddr>()) {
            (SubjectKind::Client, _) => Ok(format!("client:{value}")),
            (SubjectKind::User, _) => Ok(format!("user:{value}")),
            (SubjectKind::Address, Ok(address)) => Ok(format!("address:{}", address.to_canonical())),
            (SubjectKind::Address, Err(_)) => {
                Err(Failure::usage(format!("{value} is not an IP address; give one without port or mask")))
            }
        }
    }
}

#[derive(Subcommand)]
pub(super) enum Traced {
    /// All packets of a client id, and why its connections end
    Client { id: String },
    /// PUBLISH, SUBSCRIBE and UNSUBSCRIBE packets for these topics
    Topic {
        #[arg(value_parser = pattern)]
        filter: String,
    },
}

/// A plain node serves alone after a leave, and a broker does not.
fn describe_leave(command: clap::Command) -> clap::Command {
    match command.get_name() {
        "leave" => command.about("The broker at --node disconnects its clients and leaves its cluster"),
        _ => command,
    }
}

fn pattern(text: &str) -> Result<String, &'static str> {
    topic::is_pattern(text).then(|| text.into()).ok_or("+ and # must be whole levels, and # the last one")
}

/// Only a name that a line of a users file can hold.
fn user_name(text: &str) -> Result<String, &'static str> {
    let is_valid =
        !text.is_empty() && text == text.trim() && !text.starts_with('#') && !text.contains(char::is_control);
    is_valid
        .then(|| text.into())
        .ok_or("a name is printable, has no space around it, and does not start with #")
}

fn seconds(text: &str) -> Result<u32, &'static str> {
    let seconds =
        tabularaft::schema::__private::parse_duration(text).and_then(|time| time.as_secs().try_into().ok());
    seconds.filter(|seconds| *seconds > 0).ok_or("write it like 90s, 15m, 12h or 7d")
}
