//! Where remote tables come from: a client, or a member.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{ReadError, RemoteError, TableError, WriteError};
use tabularaft_engine::transport::{Secret, SharedSecret, TransportConfig, check_address};
use tabularaft_schema::{Record, TableName};

use super::carrier::Tunnel;
use super::failure::Failure;
use super::link::Link;
use super::message::{Ask, Outcome};
use super::route::Route;
use super::shape::Shape;
use super::source::Source;
use super::table::RemoteTable;
use super::transaction::{RemoteTx, Run};
use super::write_order::WriteOrder;
use crate::data::ddl::wanted::skipped_migration;
use crate::data::table::write::write_error;
use crate::data::transaction::{TransactionError, TxError};
use crate::node::call_span::CallSpan;
use crate::node::example::example;
use crate::node::handle::Node;

const TIMEOUT: Duration = Duration::from_secs(10);

/// Typed access to the tables of a cluster for a program that is no member.
///
/// A client with the cluster's secret follows the voters, and watches its nodes in a background task, so requests go only to nodes
/// that answer. The task ends with the last clone and handle. For a client with a URL and a token, see `tabularaft_http::connect`.
///
/// Clones share their connections, read each other's writes, and keep one order of writes.
///
#[doc = example!(
    "let client = tabularaft::remote::Client::connect([node.listen_address()], None).await?;"
    "client.create_table::<User>().await?;"
    "let users = client.table::<User>().await?;"
    "users.insert(&User { id: 2, name: \"bob\".into(), visits: 0 }).await?;"
    "assert_eq!(users.get(2).await?.unwrap().name, \"bob\");"
)]
#[derive(Clone)]
pub struct Client {
    pub(super) link: Arc<Link>,
    pub(super) timeout: Duration,
    /// `None` if it has a token, or uses the secret of a node or of another client.
    own_secret: Option<SharedSecret>,
}
impl_debug!(Client, timeout);

impl Client {
    /// Connects to the cluster of the seeds, which are `HOST:PORT` of members. Without a secret only loopback is dialed.
    ///
    /// All seeds are greeted together. The client ignores a silent seed, a seed that has left another seed's cluster, and a seed
    /// whose cluster another seed has recovered from.
    ///
    /// # Errors
    /// [`RemoteError::Refused`] for a wrong secret, or with a list if the remaining seeds are in different clusters.
    /// [`RemoteError::Unavailable`] if for 10 s no seed answers, or only a node that has left its cluster.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn connect(
        seeds: impl IntoIterator<Item = impl ToString>,
        secret: Option<Secret>,
    ) -> Result<Self, RemoteError> {
        Self::with_secret(addresses(seeds)?, secret).greet(None).await
    }

    /// Connects as [`Client::connect`] does, but ignores the seeds of all other clusters.
    ///
    /// `cluster` is the name that `store-admin cluster status` prints, or the cluster's id: the 32 hexadecimal digits at the end of
    /// `position` in `store-admin cluster status --json`. An id stays valid after a recovery.
    ///
    /// # Errors
    /// As [`Client::connect`], and [`RemoteError::Refused`] with a list of the seeds if none is in that cluster. A node that has
    /// left the cluster is refused too, unless `cluster` is the node's own new id.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn connect_to_cluster(
        cluster: &str,
        seeds: impl IntoIterator<Item = impl ToString>,
        secret: Option<Secret>,
    ) -> Result<Self, RemoteError> {
        Self::with_secret(addresses(seeds)?, secret).greet(Some(cluster)).await
    }

    fn with_secret(seeds: Vec<Arc<str>>, secret: Option<Secret>) -> Self {
        let secret = SharedSecret::new(secret);
        let config = TransportConfig { secret: secret.clone(), ..TransportConfig::default() };
        Self {
            link: Link::to_seeds(seeds, config, None, WriteOrder::default()),
            timeout: TIMEOUT,
            own_secret: Some(secret),
        }
    }

    async fn greet(self, cluster: Option<&str>) -> Result<Self, RemoteError> {
        match self.link.choose_cluster(cluster.map(str::trim), runtime::after(TIMEOUT)).await {
            Ok(()) => Ok(self),
            Err(Failure::Remote(error)) => Err(error),
            Err(other) => Err(RemoteError::Unavailable(ReadError::from(other).to_string())),
        }
    }

    /// A client with this time limit, whose link uses the secret of this client.
    pub(super) fn over_link(&self, link: Arc<Link>) -> Self {
        Self { link, timeout: self.timeout, own_secret: None }
    }

    pub(super) fn transport(&self) -> Result<&TransportConfig, RemoteError> {
        match &self.link.route {
            Route::Member(node) => Ok(&node.transport),
            Route::Watched(watcher) => Ok(&watcher.config),
            Route::Url { .. } => Err(invalid(
                "sharded tables need the cluster's secret, not a token; connect with `Client::connect`",
            )),
        }
    }

    /// Gives a new secret to this client, with all its clones, tables, subscriptions and shards. New connections use the secret.
    ///
    /// During a rotation, load the same file as the nodes: `client.set_secret(Secret::load(path)?)?`.
    ///
    /// # Errors
    /// [`RemoteError::Invalid`] for a client with a URL, and for [`Node::client`], which uses the secret of its node.
    pub fn set_secret(&self, secret: Secret) -> Result<(), RemoteError> {
        match (&self.own_secret, &self.link.route) {
            (Some(own), Route::Watched(watcher)) => {
                own.set(secret);
                watcher.end_backoffs();
                Ok(())
            }
            (_, Route::Url { .. }) => Err(invalid("a client with a URL has no secret; use `set_token`")),
            _ => Err(invalid("this client uses the secret of its node; use `Node::set_secret`")),
        }
    }

    /// Gives a new token to this client, with all its clones, tables and subscriptions. The next request carries the token, and
    /// fails if the token is not valid. A request that is refused with the former token is sent again with the new token.
    ///
    /// # Errors
    /// [`RemoteError::Invalid`] if the client has no URL, or the text cannot be a token.
    pub fn set_token(&self, token: &str) -> Result<(), RemoteError> {
        let Route::Url { tunnel, token_changes, .. } = &self.link.route else {
            return Err(invalid(
                "only a client with a URL takes a token; this client uses the cluster's secret",
            ));
        };
        tunnel.set_token(token).map_err(|error| RemoteError::Invalid(error.message))?;
        // Only now, so that a repeated request has the new token.
        token_changes.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }

    /// The same client with another time limit for its transactions, and for the tables that it opens. The default is 10 s.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout, ..self.clone() }
    }

    /// The table of a record type. Fails if there is none, or the type cannot use it.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn table<R: Record>(&self) -> Result<RemoteTable<R>, ReadError> {
        self.table_named(&R::declaration().def.name).await
    }

    /// The table of this name, for a record type that serves several tables. See [`Node::table_named`].
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn table_named<R: Record>(&self, table: &TableName) -> Result<RemoteTable<R>, ReadError> {
        Ok(RemoteTable::new(
            Source::open(&self.link, table, Some(R::declaration()), false, self.timeout).await?,
        ))
    }

    /// Creates the table of a record type, or expands the existing one for it, as [`Node::create_table`] does. A new table can
    /// then be used at once through every member that answers.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn create_table<R: Record>(&self) -> Result<(), TableError> {
        self.create_table_named::<R>(&R::declaration().def.name).await
    }

    /// Creates or expands a table with another name than its record type declares. See [`Node::create_table_named`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn create_table_named<R: Record>(&self, table: &TableName) -> Result<(), TableError> {
        Ok(self.declare(table, Shape::of(R::declaration())).await?)
    }

    /// Removes what only former versions of the record type use, as [`Node::contract`] does. It first reads all records.
    /// Stop the clients of former record versions before, since no node knows them.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn contract<R: Record>(&self) -> Result<(), TableError> {
        let tried = async { self.table::<R>().await?.query().try_all().await };
        tried.await.map_err(write_error)?;
        let own = R::declaration();
        let ask = Ask::Contract { name: own.def.name.clone(), own: Shape::of(own) };
        self.link.ask(&ask, runtime::after(self.timeout)).await.map_err(WriteError::from)?;
        Ok(())
    }

    /// Runs a strictly serializable transaction. The closure runs again, until the timeout, if something that it has read has changed.
    ///
    /// Its reads may come from several moments. So it must bear values that contradict each other; what it then returns, also an
    /// error, is dropped.
    ///
    #[doc = example!(
        "let client = node.client();"
        "let users = client.table::<User>().await?;"
        "client.transaction(async |tx| {"
        "    let users = tx.open(&users)?;"
        "    let Some(ann) = users.get(1).await? else { return Ok(()) };"
        "    users.insert(&User { visits: ann.visits + 1, ..ann }).await"
        "}).await?;"
    )]
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn transaction<T, F>(&self, body: impl FnMut(RemoteTx) -> F) -> Result<T, TransactionError>
    where
        F: Future<Output = Result<T, TxError>>, // Write `async |tx| { … }`.
    {
        let span = CallSpan::transaction(None);
        span.around(pin!(Run::new(Arc::clone(&self.link), self.timeout).repeat_in(&span, body))).await
    }
}

/// For our other crates.
#[doc(hidden)]
impl Client {
    /// A client whose requests all go to one URL.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn over(
        tunnel: Box<dyn Tunnel>,
        url: &str,
        cluster: Option<&str>,
    ) -> Result<Self, RemoteError> {
        Self { link: Link::to_url(url, tunnel), timeout: TIMEOUT, own_secret: None }.greet(cluster).await
    }

    /// Another client with the secret and the network of this one, which dials at its first request. With the id of a cluster it
    /// speaks to no other.
    pub fn beside(&self, seeds: &[String], cluster: Option<u128>) -> Result<Self, RemoteError> {
        let config = self.transport()?.clone();
        Ok(self.over_link(Link::to_seeds(
            addresses(seeds)?,
            config,
            cluster,
            self.link.order.for_another_link(),
        )))
    }

    /// Fails for a client with a URL, which cannot reach shards.
    pub fn check_secret(&self) -> Result<(), RemoteError> {
        self.transport().map(drop)
    }

    /// Creates or expands a table.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn declare(&self, table: &TableName, own: Shape) -> Result<(), WriteError> {
        let deadline = runtime::after(self.timeout);
        // Only this program knows its migrations, and an expansion would skip them.
        if let Ok((Outcome::Opened(present), _)) =
            self.link.ask(&Ask::Open { name: table.clone(), known: None }, deadline).await
        {
            let present = &present.shape.layout;
            let awaited = present.awaits_migration(&own.layout).then(|| {
                format!(
                    "table {table} needs a migration, which only a member can run, with `Node::transform`"
                )
            });
            if let Some(why) = skipped_migration(table, present, &own.layout).or(awaited) {
                return Err(RemoteError::Invalid(why).into());
            }
        }
        self.link.ask(&Ask::Declare { name: table.clone(), own }, deadline).await?;
        Ok(())
    }
}

fn invalid(why: &str) -> RemoteError {
    RemoteError::Invalid(why.to_owned())
}

pub(super) fn addresses(
    seeds: impl IntoIterator<Item = impl ToString>,
) -> Result<Vec<Arc<str>>, RemoteError> {
    let mut addresses = Vec::new();
    for seed in seeds {
        let seed = Arc::<str>::from(seed.to_string().trim());
        check_seed(&seed).map_err(|why| RemoteError::Invalid(format!("seed {seed:?}: {why}")))?;
        addresses.push(seed);
    }
    if addresses.is_empty() {
        return Err(invalid("a client needs the address of at least one member"));
    }
    Ok(addresses)
}

fn check_seed(seed: &str) -> Result<(), String> {
    if seed.contains("://") {
        return check_address(seed).map_err(|why| format!("{why}; `tabularaft_http::connect` takes a URL"));
    }
    if seed.contains(',') {
        let seeds: Vec<_> = seed.split(',').map(str::trim).collect();
        return Err(format!("a seed is one address; pass a list, such as {seeds:?}"));
    }
    if let Some((_, address)) = seed.rsplit_once('@') {
        check_address(address)?;
        return Err(format!("a seed has no node name; write HOST:PORT, such as {address}"));
    }
    check_address(seed)
}

/// # Remote tables
impl Node {
    /// The table of a record type, whether or not this node holds it. It reads this node's copy if there is one, and else that of
    /// a voter. Fails if there is no such table, or the type cannot use it.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn remote_table<R: Record>(&self) -> Result<RemoteTable<R>, ReadError> {
        self.client().table().await
    }

    /// This member as a [`Client`], for transactions over remote tables, and for code that serves both. It writes through this node.
    /// No read through any of a node's clients is older than a read before.
    pub fn client(&self) -> Client {
        Client {
            link: Link::of_member(&self.inner),
            timeout: self.inner.config.write_timeout(),
            own_secret: None,
        }
    }
}
