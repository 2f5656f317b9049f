//! Asks the API server as the pod's service account.

use serde_json::Value;

use super::slices::{Port, Slices, address_of};
use crate::address::checked_port;
use crate::config::{KubernetesConfig, ServerUrl};
use crate::discovery::{Discovery, DiscoveryError, DiscoveryFuture, LocalNode};
use crate::http::{Response, Server, TlsFiles};
use crate::text_file::read_file;

const SLICES_PER_PAGE: usize = 50;
/// The most requests in one round.
const MAX_PAGES: usize = 16;

pub(crate) struct Kubernetes(pub(crate) KubernetesConfig);

impl Discovery for Kubernetes {
    fn discover<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
        Box::pin(async {
            let port = match (&self.0.port_name, self.0.port) {
                (Some(name), _) => Port::Named(name),
                (None, Some(number)) => Port::Number(number),
                (None, None) => Port::Number(checked_port("the node's address", &node.address)?),
            };
            let mut addresses = self.list(port).await?.addresses(&self.0.service, port, &node.address)?;
            addresses.sort();
            Ok(addresses)
        })
    }
}

impl Kubernetes {
    async fn list(&self, port: Port<'_>) -> Result<Slices, DiscoveryError> {
        let (server, first_page) = (self.server()?, self.first_page().await?);
        let (mut page, mut slices, mut restarted) = (first_page.clone(), Slices::default(), false);
        for _ in 0..MAX_PAGES {
            let token = self.account_file("token").await?;
            let response = server.send(&page, Some(&format!("Bearer {token}")), None).await?;
            // The version that the earlier pages came from has expired.
            if response.status == 410 && !restarted {
                (page, slices, restarted) = (first_page.clone(), Slices::default(), true);
                continue;
            }
            let list = slice_list(response).map_err(|problem| server.error(&problem))?;
            slices.add(&list, port)?;
            match list.pointer("/metadata/continue").and_then(Value::as_str) {
                None | Some("") => return Ok(slices),
                Some(next) => page = format!("{first_page}&continue={}", percent_encoded(next)),
            }
        }
        Err(server.error(&format!("the list has more than {MAX_PAGES} pages")))
    }

    fn server(&self) -> Result<Server, DiscoveryError> {
        let url = self.0.api_server.clone().or_else(url_from_environment).ok_or_else(|| {
            DiscoveryError(
                "KUBERNETES_SERVICE_HOST is not set; outside a pod set discovery.kubernetes.api_server"
                    .into(),
            )
        })?;
        Ok(Server {
            kind: "Kubernetes",
            url: ServerUrl::parse("kubernetes.api_server", &url)?,
            tls: Some(TlsFiles { ca: self.0.account_dir.join("ca.crt"), identity: None }),
            timeout_ms: self.0.timeout_ms,
            last_answered: Default::default(),
        })
    }

    async fn first_page(&self) -> Result<String, DiscoveryError> {
        let namespace = match &self.0.namespace {
            Some(namespace) => namespace.clone(),
            None => self.account_file("namespace").await?,
        };
        Ok(format!(
            "/apis/discovery.k8s.io/v1/namespaces/{}/endpointslices?labelSelector={}&limit={SLICES_PER_PAGE}",
            percent_encoded(&namespace),
            percent_encoded(&format!("kubernetes.io/service-name={}", self.0.service)),
        ))
    }

    async fn account_file(&self, name: &str) -> Result<String, DiscoveryError> {
        Ok(read_file(&self.0.account_dir.join(name)).await?.trim().to_owned())
    }
}

fn slice_list(response: Response) -> Result<Value, String> {
    let advice = match response.status {
        200 if response.body.get("kind").is_some_and(|kind| kind == "EndpointSliceList") => {
            return Ok(response.body);
        }
        401 => "check the token of the service account",
        403 => "allow the service account to list endpointslices of discovery.k8s.io",
        410 | 429 | 500.. => "the node will ask again",
        _ => "check discovery.kubernetes.api_server",
    };
    Err(format!("{}; {advice}", response.problem()))
}

fn url_from_environment() -> Option<String> {
    let host = std::env::var("KUBERNETES_SERVICE_HOST").ok()?;
    let port = std::env::var("KUBERNETES_SERVICE_PORT").unwrap_or_else(|_| "443".to_owned());
    Some(format!("https://{}", address_of(&host, port)))
}

fn percent_encoded(text: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    text.bytes()
        .map(|byte| if plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}
