//! Where remote tables come from: a client, or a member.

use std::sync::Arc;
use std::time::Duration;

use tabularaft_schema::{Record, TableName};
use tabularaft_store::Position;

use super::failure::Failure;
use super::link::{Link, Way};
use super::message::{Ask, Outcome};
use super::shape::Shape;
use super::source::Source;
use super::table::RemoteTable;
use super::transaction::{RemoteTx, Run};
use crate::admin::client::link::hello;
use crate::base::debug::impl_debug;
use crate::base::runtime;
use crate::data::ddl::wanted::skipped_migration;
use crate::data::table::write::write_error;
use crate::data::transaction::{TransactionError, TxError};
use crate::engine::error::{ReadError, RemoteError, TableError, WriteError};
use crate::node::handle::Node;
use crate::transport::{Pool, Secret, SharedSecret, TransportConfig, check_address};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Typed access to the tables of a cluster for a program that is no member. It follows the voters, and moves on when its node
/// fails. Clones share their connections, and read each other's writes.
#[derive(Clone)]
pub struct Client {
    pub(super) link: Arc<Link>,
    pub(super) timeout: Duration,
}
impl_debug!(Client, timeout);

impl Client {
    /// Connects through any of the seeds, which are `HOST:PORT` of members. Without a secret only loopback is dialed.
    ///
    /// # Errors
    /// [`RemoteError::Refused`] at once for a wrong secret, and [`RemoteError::Unavailable`] if no seed answers for 10 s.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn connect(
        seeds: impl IntoIterator<Item = impl ToString>,
        secret: Option<Secret>,
    ) -> Result<Self, RemoteError> {
        let config = TransportConfig { secret: SharedSecret::new(secret), ..TransportConfig::default() };
        let client =
            Self::new(seeds.into_iter().map(|seed| seed.to_string().trim().into()).collect(), config)?;
        match client.link.ask(&Ask::Greet, runtime::after(TIMEOUT)).await {
            Ok(_) => Ok(client),
            Err(Failure::Remote(error)) => Err(error),
            Err(other) => Err(RemoteError::Unavailable(ReadError::from(other).to_string())),
        }
    }

    /// Another client with the secret and the network of this one, which dials at its first request. With the id of a cluster it
    /// speaks to no other.
    #[doc(hidden)]
    pub fn beside(&self, seeds: &[String], cluster: Option<u128>) -> Result<Self, RemoteError> {
        let config = match &self.link.way {
            Way::Member(node) => &node.transport,
            Way::Client { config, .. } => config,
        };
        let client = Self::new(seeds.iter().map(|seed| seed.as_str().into()).collect(), config.clone())?;
        if let Some(cluster) = cluster {
            client.link.require((0, Position::default(), cluster));
        }
        Ok(client.with_timeout(self.timeout))
    }

    fn new(seeds: Vec<Arc<str>>, config: TransportConfig) -> Result<Self, RemoteError> {
        if seeds.is_empty() {
            return Err(RemoteError::Invalid("a client needs the address of at least one member".to_owned()));
        }
        for seed in &seeds {
            check_address(seed).map_err(|why| RemoteError::Invalid(format!("seed {seed:?}: {why}")))?;
        }

        let level = config.feature_level;
        let pool = Pool::new(config.clone(), Arc::new(move |_, _| hello(level)), Arc::new(|_, _| ()));
        Ok(Self { link: Link::new(Way::Client { pool, config: Box::new(config), seeds }), timeout: TIMEOUT })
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

    /// As [`Node::table_named`].
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn table_named<R: Record>(&self, table: &TableName) -> Result<RemoteTable<R>, ReadError> {
        Ok(RemoteTable::new(
            Source::open(&self.link, table, Some(R::declaration()), false, self.timeout).await?,
        ))
    }

    /// Creates the table of a record type, or expands the existing one for it, as [`Node::create_table`] does.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn create_table<R: Record>(&self) -> Result<(), TableError> {
        self.create_table_named::<R>(&R::declaration().def.name).await
    }

    /// As [`Node::create_table_named`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn create_table_named<R: Record>(&self, table: &TableName) -> Result<(), TableError> {
        Ok(self.declare(table, Shape::of(R::declaration())).await?)
    }

    /// As [`Node::contract`]. It first reads all records. Stop the clients of former record versions before, since no node knows them.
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

    /// Creates or expands a table.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    #[doc(hidden)]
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

    /// Runs a strictly serializable transaction. The closure runs again, until the timeout, if something that it has read has changed.
    ///
    /// Its reads may come from several moments. So it must bear values that contradict each other; what it then returns, also an
    /// error, is dropped.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn transaction<T, F>(&self, body: impl FnMut(RemoteTx) -> F) -> Result<T, TransactionError>
    where
        F: Future<Output = Result<T, TxError>>,
    {
        Run::new(Arc::clone(&self.link), self.timeout).repeat(body).await
    }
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
    pub fn client(&self) -> Client {
        Client {
            link: Link::new(Way::Member(Arc::clone(&self.inner))),
            timeout: self.inner.config.write_timeout(),
        }
    }
}
