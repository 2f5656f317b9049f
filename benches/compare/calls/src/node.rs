//! Tabularaft: two members with a secret and default settings. Each call finds the service by its name.

use bytes::Bytes;
use compare_lines::callers::{self, Caller};
use compare_lines::served::{self, Served};
use compare_lines::{Failure, Line};
use tabularaft::calls::Proxy;
use tabularaft::services::{Method, Service};
use tabularaft::{Node, Secret};

const ECHO: Method<Bytes, Bytes> = Method::new("echo");

/// The first node has the service; the second one joins it.
pub async fn run(join: Option<&str>) -> Result<(), Failure> {
    if join.is_none() {
        Secret::generate()?.save_new("secret")?;
    }
    let name = format!("n{}@localhost", std::process::id());
    let builder = Node::builder(name.clone()).data_dir(name).secret(Secret::load("secret")?);
    let node = builder.listen(crate::LISTEN).start().await?;
    let service = Service::builder().on(ECHO, async |request, _| Ok(request)).build();
    let _registration = match join {
        Some(peer) => node.join(peer).await.map(|_| None)?,
        None => Some(node.serve("echo", service).await?),
    };
    served::serve(Callers(node.proxy("echo")), &node.listen_address().to_string()).await
}

struct Callers(Proxy);

impl Served for Callers {
    async fn serve(&mut self, command: &Line) -> Result<Line, Failure> {
        let request = crate::payload(command)?;
        Ok(callers::run(command, |_| Ok(Echo(self.0.clone(), request.clone()))).await?.to_line())
    }
}

struct Echo(Proxy, Bytes);

impl Caller for Echo {
    async fn call(&mut self) -> Result<(), Failure> {
        crate::check(&self.1, &self.0.call(ECHO, &self.1).await?)
    }
}
