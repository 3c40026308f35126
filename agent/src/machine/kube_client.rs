//! Creates clients of the Kubernetes API that never retry a request by themselves.

use driver_core::proxy::{Connector, Proxy};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use kube::client::{Body, ConfigExt};
use std::path::Path;
use std::time::Duration;
use steps::kubernetes::call::TIMEOUT;
use tower::{BoxError, ServiceBuilder};

/// How long one watch request lasts.
pub(crate) const WATCH_LIFETIME: Duration = Duration::from_secs(600);
/// How long a connection may be silent. Longer than any call's own timeout.
pub(crate) const SILENT: Duration = TIMEOUT.saturating_add(Duration::from_secs(5));
/// How long connecting may take. Includes resolving the host name, which a resolver retries after 5 s.
const CONNECT: Duration = Duration::from_secs(15);

/// Why a client cannot be created.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// The given kubeconfig cannot be used.
    #[error("cannot use kubeconfig {path} ({reason}): pass one that `kubectl --kubeconfig` accepts")]
    Kubeconfig {
        /// The file.
        path: String,
        /// What is wrong.
        reason: String,
    },
    /// The pod has no ServiceAccount token.
    #[error(
        "cannot use the pod's ServiceAccount ({0}): set automountServiceAccountToken to true, or pass --kubeconfig"
    )]
    InCluster(String),
    /// No default kubeconfig can be used.
    #[error("no usable kubeconfig found ({0}): set KUBECONFIG, or pass --kubeconfig")]
    Person(String),
    /// The proxy is of a kind that is not supported.
    #[error(
        "pilot reaches the Kubernetes API only through an http:// proxy: correct HTTPS_PROXY or the kubeconfig's proxy-url, or add the API server to NO_PROXY"
    )]
    Proxy,
    /// The client cannot be built.
    #[error("cannot create the Kubernetes API client: {0}")]
    Client(String),
}

/// A pilot's client of the Kubernetes API. It reads the address and credentials, and does not connect yet.
///
/// # Errors
/// If they cannot be read.
pub async fn client(kubeconfig: Option<&Path>) -> Result<kube::Client, ApiError> {
    let config = match kubeconfig {
        Some(path) => given(path, None).await?,
        None => kube::Config::incluster().map_err(|e| ApiError::InCluster(e.to_string()))?,
    };
    // A watch is silent while nothing changes. Every call has a timeout of its own.
    connect(config, WATCH_LIFETIME + SILENT)
}

pub(crate) async fn given(path: &Path, context: Option<&str>) -> Result<kube::Config, ApiError> {
    let fail = |reason: String| ApiError::Kubeconfig { path: path.display().to_string(), reason };
    let file = kube::config::Kubeconfig::read_from(path).map_err(|e| fail(e.to_string()))?;
    kube::Config::from_custom_kubeconfig(file, &choose(context)).await.map_err(|e| fail(e.to_string()))
}

pub(crate) fn choose(context: Option<&str>) -> kube::config::KubeConfigOptions {
    kube::config::KubeConfigOptions { context: context.map(str::to_owned), ..Default::default() }
}

pub(crate) fn connect(mut config: kube::Config, within: Duration) -> Result<kube::Client, ApiError> {
    // kube has put the kubeconfig's proxy-url here, or else HTTPS_PROXY. NO_PROXY applies only to the second.
    let environment = Proxy::from_environment();
    let proxy = match config.proxy_url.take() {
        None => Proxy::default(),
        Some(url) if environment.is_at(&url) => environment,
        Some(url) => Proxy::for_all(url.to_string()),
    };
    let is_direct = proxy.route(&config.cluster_url).map_err(|_| ApiError::Proxy)?.is_none();
    // kube would retry a refused write for minutes, but the caller must know what was sent.
    config.default_retry = false;
    config.connect_timeout = Some(within.min(CONNECT));
    config.read_timeout = Some(within);
    // Otherwise a connection's idle time would count as waiting for the next answer.
    config.reset_reader_on_write = true;
    config.write_timeout = Some(within);
    let client = if is_direct { kube::Client::try_from(config) } else { through_proxy(config, proxy) };
    client.map_err(|e| ApiError::Client(e.to_string()))
}

fn through_proxy(config: kube::Config, proxy: Proxy) -> kube::Result<kube::Client> {
    let mut connector =
        TimeoutConnector::new(config.rustls_https_connector_with_connector(Connector::new(proxy, None))?);
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_read_timeout(config.read_timeout);
    connector.set_write_timeout(config.write_timeout);
    connector.set_reset_reader_on_write(config.reset_reader_on_write);
    let client: Client<_, Body> = Client::builder(TokioExecutor::new()).build(connector);
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(client);
    Ok(kube::Client::new(service, config.default_namespace))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    /// Hears one request.
    async fn hear(stream: &mut TcpStream) {
        let mut heard = Vec::new();
        while !heard.ends_with(b"\r\n\r\n") {
            heard.push(stream.read_u8().await.expect("a request"));
        }
    }

    async fn answer(stream: &mut TcpStream) {
        stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}").await.expect("it listens");
    }

    #[tokio::test(start_paused = true)]
    async fn how_long_a_connection_was_idle_is_no_part_of_the_wait_for_an_answer() {
        // Time stands still while a thread works, but for what is said here.
        let (end, ended) = std::sync::mpsc::channel::<()>();
        let held = tokio::task::spawn_blocking(move || ended.recv());
        let server = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let at = format!("http://{}", server.local_addr().expect("an address"));
        let within = Duration::from_secs(5);
        let client = connect(kube::Config::new(at.parse().expect("a place")), within).expect("a client");
        let ask = || {
            let client = client.clone();
            tokio::spawn(async move { client.request_text(http::Request::new(Vec::new())).await })
        };

        let first = ask();
        let (mut stream, _) = server.accept().await.expect("it connects");
        hear(&mut stream).await;
        answer(&mut stream).await;
        first.await.expect("no panic").expect("an answer");
        tokio::time::advance(within * 4 / 5).await;

        let second = ask();
        hear(&mut stream).await;
        tokio::time::advance(within * 2 / 5).await;
        answer(&mut stream).await;
        second.await.expect("no panic").expect("an answer in time");
        drop(end);
        assert!(held.await.expect("no panic").is_err());
    }
}
