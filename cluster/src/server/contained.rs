//! The application's discovery and lease, run on the application's runtime. A panic is the error of one call.

use std::sync::Arc;
use std::time::Duration;

use tabularaft_discovery::{Discovery, DiscoveryError, DiscoveryFuture, Lease, LocalNode};
use tabularaft_engine::base::executor::Executor;

use crate::node::shutdown_hooks::run_hook;

pub(super) struct Contained<T: ?Sized> {
    pub(super) inner: Arc<T>,
    pub(super) application: Executor,
}

impl<T: ?Sized + Send + Sync + 'static> Contained<T> {
    /// The node gives each call its deadline.
    fn call<R: Send + 'static, F: Future<Output = Result<R, DiscoveryError>> + Send + 'static>(
        &self,
        node: &LocalNode,
        call: impl FnOnce(Arc<T>, LocalNode) -> F,
    ) -> DiscoveryFuture<'_, R> {
        let call = call(Arc::clone(&self.inner), node.clone());
        Box::pin(
            async move { run_hook(&self.application, Duration::MAX, call).await.map_err(DiscoveryError)? },
        )
    }
}

impl Discovery for Contained<dyn Discovery> {
    fn discover<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
        self.call(node, async |discovery, node| discovery.discover(&node).await)
    }

    fn lock<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        self.call(node, async |discovery, node| discovery.lock(&node).await)
    }

    fn unlock<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        self.call(node, async |discovery, node| discovery.unlock(&node).await)
    }

    fn register<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        self.call(node, async |discovery, node| discovery.register(&node).await)
    }

    fn unregister<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        self.call(node, async |discovery, node| discovery.unregister(&node).await)
    }
}

impl Lease for Contained<dyn Lease> {
    fn acquire<'a>(&'a self, node: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, bool> {
        let holder = holder.to_owned();
        self.call(node, |lease, node| async move { lease.acquire(&node, &holder).await })
    }

    fn release<'a>(&'a self, node: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, ()> {
        let holder = holder.to_owned();
        self.call(node, |lease, node| async move { lease.release(&node, &holder).await })
    }
}
