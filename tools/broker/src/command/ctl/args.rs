//! The command line of `broker ctl`: nothing but flags and their help.

use std::convert::Infallible;
use std::ffi::OsString;
use std::net::IpAddr;
use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, ValueEnum, value_parser};
use store_admin::toolkit::{ClusterCommand, DiscoveryCommand, Failure, GlobalArgs, Outcome, YesFlag};
use tabularaft::NodeName;

use crate::control::listing::ROWS_MAX;
use crate::mqtt::topic;

#[derive(Args)]
#[command(next_help_heading = "Options of all commands")]
pub(crate) struct CtlArgs {
    /// Print the result as JSON, for scripts
    #[arg(long, global = true)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) global: GlobalArgs,
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Subcommand)]
pub(super) enum Command {
    /// Shows whether each broker is ready.
    ///
    /// If the broker at --node is not ready, the command gives the reason and exits with 1.
    Status,
    /// Shows the metrics of all brokers, side by side
    Broker,
    /// Shows the cluster's health and changes its membership
    #[command(subcommand)]
    #[command(mut_subcommands(describe_leave))]
    Cluster(Cluster),
    /// Runs a `store-admin` command, such as `node drain`
    #[command(disable_help_flag = true)]
    Store {
        /// The command and its arguments, as for `store-admin`
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Lists and shows the connected clients
    Clients(Noun<Clients>),
    /// Lists, shows and discards sessions.
    ///
    /// The list has the sessions that are durable or have a will, also those of disconnected clients.
    Sessions(Noun<Sessions>),
    /// Lists the subscriptions of all clients
    Subscriptions(Noun<Infallible>),
    /// Lists which broker has subscribers for which topics
    Routes(Noun<Infallible>),
    /// Lists the topics and filters that have subscribers
    Topics(Noun<Infallible>),
    /// Lists, shows and deletes retained messages
    Retained(Noun<Retained>),
    /// Lists the ports on which the brokers accept clients
    Listeners(Noun<Infallible>),
    /// Lists, adds and deletes users, and changes passwords
    Users(Noun<Users>),
    /// Disconnects a client.
    ///
    /// The client's will becomes due, and a durable session stays. The client may connect again; to prevent
    /// that, use `ban add`.
    Kick {
        /// The client id
        client: String,
    },
    /// Lists, adds and deletes bans
    Ban(Noun<Bans>),
    /// Prints the MQTT packets of a client or a topic, until Ctrl-C.
    ///
    /// The trace covers all brokers. It shows the first 64 bytes of each payload, and never the password of a
    /// CONNECT.
    Trace {
        #[command(subcommand)]
        of: Traced,
        /// Stop after this many lines [default: no limit]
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
    /// Prints the list; this is the default command
    List(ListArgs),
    #[command(flatten)]
    Other(C),
}

#[derive(Args)]
pub(super) struct ListArgs {
    /// Print at most this many rows, up to 10000 [default: 100]
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=i64::from(ROWS_MAX)))]
    pub(super) limit: Option<u16>,
    /// Print only rows that contain this text.
    ///
    /// For example, give a part of a client id, a user name or a node name.
    #[arg(long, value_name = "TEXT")]
    pub(super) filter: Option<String>,
    /// Print only rows that match this topic or topic filter.
    ///
    /// For example, `subscriptions --topic home/kitchen` shows who would get a message, and
    /// `retained --topic 'home/#'` lists the retained messages below `home`. The flag works for
    /// subscriptions, routes, topics and retained messages.
    #[arg(long, value_name = "FILTER", value_parser = pattern)]
    pub(super) topic: Option<String>,
}

#[derive(Subcommand)]
pub(super) enum Cluster {
    #[command(flatten)]
    Store(ClusterCommand),
    /// Removes a node from the cluster, even if it is running.
    ///
    /// This is the same as `cluster remove --live`.
    ForceLeave {
        /// The name of the node to remove, as `cluster status` shows it
        #[arg(value_name = "NAME@HOST")]
        name: NodeName,
        #[command(flatten)]
        confirmed: YesFlag,
    },
    /// Shows and controls how a broker finds its cluster
    #[command(subcommand)]
    Discovery(DiscoveryCommand),
}

#[derive(Subcommand)]
pub(super) enum Clients {
    /// Shows a client's connection, session and subscriptions.
    ///
    /// The command fails if the client is not connected; use `sessions show` then.
    Show {
        /// The client id
        client: String,
    },
}

#[derive(Subcommand)]
pub(super) enum Sessions {
    /// Shows a client's session, connection and subscriptions
    Show {
        /// The client id
        client: String,
    },
    /// Disconnects a client and deletes its session.
    ///
    /// The session's subscriptions and queued messages are lost.
    Discard {
        /// The client id
        client: String,
    },
}

#[derive(Subcommand)]
pub(super) enum Retained {
    /// Prints the payload of a topic's retained message.
    ///
    /// On a terminal the payload is escaped. Redirected output gets the exact bytes.
    Show {
        /// The topic, without wildcards
        topic: String,
    },
    /// Deletes the retained message of a topic.
    ///
    /// Subscribers are not notified.
    Delete {
        /// The topic, without wildcards
        topic: String,
    },
}

#[derive(Subcommand)]
pub(super) enum Users {
    /// Adds a user.
    ///
    /// The password is read from the first line of stdin.
    Add(UserName),
    /// Changes the password of a user.
    ///
    /// The new password is read from the first line of stdin.
    Set(UserName),
    /// Deletes a user.
    ///
    /// The user's open connections stay open. To close them, ban the user.
    Delete {
        /// The user name
        name: String,
    },
    /// Adds or replaces the users of a password file.
    ///
    /// If a line is invalid, no user is changed.
    Import {
        /// A file with lines of NAME:HASH, such as a password file of mosquitto
        file: PathBuf,
    },
    /// Prints a user's line for a password file, without a broker.
    ///
    /// The password is read from the first line of stdin. Put the line into the file of `auth.users_file`, or
    /// into a file for `users import`.
    Hash(UserName),
}

#[derive(Args)]
pub(super) struct UserName {
    /// The user name
    #[arg(value_parser = user_name)]
    pub(super) name: String,
}

#[derive(Subcommand)]
pub(super) enum Bans {
    /// Bans a client id, a user or an IP address.
    ///
    /// The brokers refuse new connections that match the ban, and close the matching open connections.
    Add {
        #[command(flatten)]
        subject: Subject,
        /// How long the ban lasts, such as 90s, 15m, 12h or 7d.
        ///
        /// By default the ban lasts until `ban delete`.
        #[arg(long = "for", value_name = "DURATION", value_parser = seconds)]
        seconds: Option<u32>,
    },
    /// Lifts a ban
    Delete(Subject),
}

#[derive(Args)]
pub(super) struct Subject {
    /// What the ban applies to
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
    /// Traces all packets of a client, and why its connections end
    Client {
        /// The client id
        id: String,
    },
    /// Traces the packets of some topics.
    ///
    /// The trace shows PUBLISH, SUBSCRIBE and UNSUBSCRIBE packets.
    Topic {
        /// A topic, or a topic filter such as `home/#`
        #[arg(value_parser = pattern)]
        filter: String,
    },
}

/// A plain node serves alone after a leave, and a broker does not.
fn describe_leave(command: clap::Command) -> clap::Command {
    match command.get_name() {
        "leave" => command.about("Takes a running broker out of its cluster").long_about(
            "Takes a running broker out of its cluster.\n\n\
             The broker at --node disconnects its clients, leaves, and deletes its own copy of the data. It \
             accepts no clients until it joins a cluster or restarts. For a broker that is down, use \
             `cluster remove`.",
        ),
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
