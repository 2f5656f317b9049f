//! From `HOST:PORT` to a connected socket, although name servers or some of the host's addresses are silent.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::{Mutex, MutexGuard};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;

/// How long the first lookup of a name may take. glibc waits 5 s for each silent name server.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a step may take before the next best one is tried beside it: the last good resolution of a name, or the
/// next address of a host (RFC 8305).
const STAGGER: Duration = Duration::from_millis(250);
/// How many names are remembered.
const NAMES_MAX: usize = 1_024;

type Resolution = Result<Vec<SocketAddr>, Arc<io::Error>>;

/// What the names that this node dials have resolved to.
#[derive(Default)]
pub struct Resolutions(Mutex<BTreeMap<String, Name>>);

#[derive(Default)]
struct Name {
    last_good: Option<Vec<SocketAddr>>,
    /// The lookup that is under way. It continues when its callers have given up, and later ones share it.
    lookup: Option<watch::Receiver<Option<Resolution>>>,
}

impl Resolutions {
    /// The addresses of `addr`: those that `look_up` finds, or if that fails or is slow, those that it found last.
    pub async fn resolve(
        self: &Arc<Self>,
        addr: &str,
        look_up: impl Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    ) -> Resolution {
        if let Ok(address) = addr.parse() {
            return Ok(vec![address]);
        }
        let (last_good, mut lookup) = self.begin(addr, look_up);
        let patience = if last_good.is_some() { STAGGER } else { LOOKUP_TIMEOUT };
        let ended = timeout(patience, lookup.wait_for(Option::is_some)).await.ok();
        let silence =
            || Err(Arc::new(io::Error::new(io::ErrorKind::TimedOut, "no name server has answered")));
        let resolution = ended.and_then(|ended| ended.ok()?.clone()).unwrap_or_else(silence);
        resolution.or_else(|error| last_good.ok_or(error))
    }

    fn names(&self) -> MutexGuard<'_, BTreeMap<String, Name>> {
        self.0.lock()
    }

    fn begin(
        self: &Arc<Self>,
        addr: &str,
        look_up: impl Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    ) -> (Option<Vec<SocketAddr>>, watch::Receiver<Option<Resolution>>) {
        let mut names = self.names();
        if names.len() >= NAMES_MAX && !names.contains_key(addr) {
            names.pop_first();
        }
        let name = names.entry(addr.to_owned()).or_default();
        // A lookup has ended, or was dropped with its runtime, when its sender is gone.
        if let Some(lookup) = name.lookup.as_ref().filter(|lookup| lookup.has_changed().is_ok()) {
            return (name.last_good.clone(), lookup.clone());
        }
        let ((sender, lookup), names, addr) = (watch::channel(None), Arc::clone(self), addr.to_owned());
        tokio::spawn(async move {
            let resolution = look_up.await.map_err(Arc::new);
            if let Some(name) = names.names().get_mut(&addr) {
                name.lookup = None;
                name.last_good = resolution.clone().ok().or(name.last_good.take());
            }
            sender.send_replace(Some(resolution));
        });
        (name.last_good.clone(), name.lookup.insert(lookup).clone())
    }
}

/// The addresses of a server. A lookup that outlasts its request serves the next one.
pub(crate) async fn resolve(addr: &str) -> io::Result<Vec<SocketAddr>> {
    static NAMES: LazyLock<Arc<Resolutions>> = LazyLock::new(Arc::default);
    let name = addr.to_owned();
    let targets = NAMES.resolve(addr, async { Ok(tokio::net::lookup_host(name).await?.collect()) }).await;
    targets.map_err(|error| io::Error::new(error.kind(), error.to_string()))
}

/// Connects to the first address of `HOST:PORT` that answers.
///
/// # Errors
/// The name has no address, or each address refuses the connection.
pub async fn connect(addr: &str) -> io::Result<TcpStream> {
    connect_to_any(&resolve(addr).await?).await
}

/// As [`connect`], for addresses that are known.
///
/// # Errors
/// Each address refuses the connection.
pub async fn connect_to_any(targets: &[SocketAddr]) -> io::Result<TcpStream> {
    first_to_answer(targets, TcpStream::connect).await
}

/// The first connection that succeeds. Each attempt begins when one before it has failed, or after a short while.
async fn first_to_answer<T, F: Future<Output = io::Result<T>>>(
    targets: &[SocketAddr],
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<T> {
    let (mut targets, mut attempts) = (alternating(targets).into_iter(), FuturesUnordered::new());
    let mut error = io::Error::new(io::ErrorKind::InvalidInput, "the name has no address");
    loop {
        attempts.extend(targets.next().map(&connect));
        match timeout(STAGGER, attempts.next()).await.ok() {
            Some(Some(Ok(connected))) => return Ok(connected),
            Some(Some(Err(failed))) => error = failed,
            Some(None) => return Err(error),
            None => {}
        }
    }
}

/// The addresses with their families in turn, since a whole family may be cut off.
fn alternating(targets: &[SocketAddr]) -> Vec<SocketAddr> {
    let rank = |at: usize, target: &SocketAddr| {
        targets.iter().take(at).filter(|other| other.is_ipv4() == target.is_ipv4()).count()
    };
    let mut ranked: Vec<_> =
        targets.iter().enumerate().map(|(at, target)| (rank(at, target), at, *target)).collect();
    ranked.sort_unstable();
    ranked.into_iter().map(|(.., target)| target).collect()
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    fn addresses(text: &str) -> Vec<SocketAddr> {
        text.split(' ').map(|address| address.parse().unwrap()).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn silent_addresses_of_one_family_do_not_hide_a_working_one() {
        let (targets, began) =
            (addresses("[::1]:1 [::2]:1 [::3]:1 127.0.0.1:1"), tokio::time::Instant::now());
        let connect =
            |target: SocketAddr| async move { if target.is_ipv4() { Ok(target) } else { pending().await } };
        assert_eq!(first_to_answer(&targets, connect).await.unwrap(), targets[3]);
        assert!(tokio::time::Instant::now() - began < 2 * STAGGER);
        let refuse = |_| ready(Err::<(), _>(io::ErrorKind::ConnectionRefused.into()));
        assert_eq!(
            first_to_answer(&targets, refuse).await.unwrap_err().kind(),
            io::ErrorKind::ConnectionRefused
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_name_server_is_waited_for_once_and_then_the_last_good_answer_serves() {
        let (names, [old, new]) =
            (Arc::new(Resolutions::default()), ["10.0.0.1:1", "10.0.0.2:1"].map(addresses));
        let slowly = |found: Vec<SocketAddr>| async {
            tokio::time::sleep(Duration::from_secs(6)).await;
            Ok(found)
        };
        let failure = || ready(Err(io::Error::other("no such name")));
        names.resolve("db:1", failure()).await.unwrap_err();
        assert_eq!(names.resolve("db:1", slowly(old.clone())).await.unwrap(), old);
        assert_eq!(names.resolve("db:1", slowly(new.clone())).await.unwrap(), old);
        tokio::time::sleep(Duration::from_secs(6)).await;
        assert_eq!(names.resolve("db:1", failure()).await.unwrap(), new);
    }
}
