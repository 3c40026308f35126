//! HTTP proxies: which connections go through one, and how they are opened.
//!
//! The variables mean what they mean to `kubectl`. The matchers of kube and hyper differ: one compares `NO_PROXY` with the
//! proxy's own address, and the other knows no ports and does not apply `*` to IP addresses.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::uri::{Authority, Scheme};
use http::{HeaderValue, Uri};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use std::error::Error;
use std::net::IpAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpStream;
use tower::{BoxError, Service, ServiceExt};

/// A proxy from the environment is never asked for this machine's own addresses.
const LOOPBACK: &str = "localhost,127.0.0.0/8,::1";

/// A proxy's URL cannot be used. It is not repeated, because it may contain a password.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("HTTPS_PROXY must look like http://HOST:PORT or http://USER:PASSWORD@HOST:PORT")]
pub struct InvalidProxy;

/// A proxy, and the hosts that are reached without it.
#[derive(Clone, Default)]
pub struct Proxy {
    /// Empty if there is none. It is parsed at its use, so that it may be anything for a host that needs no proxy.
    url: String,
    no_proxy: String,
    /// Whether plain HTTP goes through it too.
    is_for_all: bool,
}

impl Proxy {
    /// A proxy for HTTPS. Plain HTTP, which the clouds' metadata services speak, stays direct.
    pub(crate) fn for_https(url: String, no_proxy: String) -> Self {
        Self { url, no_proxy, is_for_all: false }
    }

    /// A proxy for every connection.
    pub fn for_all(url: String) -> Self {
        Self { url, no_proxy: String::new(), is_for_all: true }
    }

    /// The proxy of `HTTPS_PROXY` and `NO_PROXY`.
    pub fn from_environment() -> Self {
        Self::from_variables(|name| std::env::var(name).ok())
    }

    fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let read = |name: &str| {
            let upper_case = variable(name).filter(|value| !value.is_empty());
            upper_case.or_else(|| variable(&name.to_lowercase())).unwrap_or_default()
        };
        Self::for_https(read("HTTPS_PROXY"), format!("{LOOPBACK},{}", read("NO_PROXY")))
    }

    /// Whether this is the proxy's URL.
    pub fn is_at(&self, url: &Uri) -> bool {
        self.url.parse::<Uri>().is_ok_and(|own| own == *url)
    }

    /// The proxy through which `target` is reached, if any.
    pub fn route(&self, target: &Uri) -> Result<Option<Route>, InvalidProxy> {
        let is_covered = self.is_for_all || target.scheme() == Some(&Scheme::HTTPS);
        let (host, port) = (target.host().unwrap_or_default(), port(target));
        let is_exempt = self.no_proxy.split([',', ' ']).any(|entry| exempts(entry.trim(), host, port));
        if self.url.is_empty() || !is_covered || is_exempt {
            return Ok(None);
        }
        Route::parse(&self.url).map(Some).ok_or(InvalidProxy)
    }
}

/// Where a proxy listens, and how to log in to it.
#[derive(Debug, PartialEq, Eq)]
pub struct Route {
    address: Uri,
    login: Option<HeaderValue>,
}

impl Route {
    fn parse(url: &str) -> Option<Self> {
        let url: Uri = if url.contains("://") { url.parse() } else { format!("http://{url}").parse() }.ok()?;
        if url.scheme() != Some(&Scheme::HTTP) {
            return None;
        }
        let authority = url.authority()?.as_str();
        let (user, address) = authority.rsplit_once('@').unwrap_or(("", authority));
        let mut login = None;
        if !user.is_empty() {
            let (name, password) = user.split_once(':').unwrap_or((user, ""));
            let decoded: Vec<u8> = percent_decode_str(&format!("{name}:{password}")).collect();
            login = Some(format!("Basic {}", BASE64_STANDARD.encode(decoded)).parse().ok()?);
        }
        Some(Self { address: format!("http://{address}").parse().ok()?, login })
    }
}

fn port(target: &Uri) -> u16 {
    target.port_u16().unwrap_or(if target.scheme() == Some(&Scheme::HTTPS) { 443 } else { 80 })
}

fn ip_address(host: &str) -> Option<IpAddr> {
    host.trim_matches(['[', ']']).parse().ok()
}

/// Whether an entry of `NO_PROXY` covers a host and port.
fn exempts(entry: &str, host: &str, port: u16) -> bool {
    if entry == "*" {
        return true;
    }
    if let Some((network, bits)) = entry.split_once('/') {
        return match (ip_address(network), bits.parse(), ip_address(host)) {
            (Some(network), Ok(bits), Some(address)) => is_in_network(address, network, bits),
            _ => false,
        };
    }
    if let Some(address) = ip_address(entry) {
        return ip_address(host) == Some(address);
    }
    let Ok(entry) = entry.trim_start_matches('*').parse::<Authority>() else { return false };
    if entry.port_u16().is_some_and(|only| only != port) {
        return false;
    }
    if ip_address(host).is_some() {
        return ip_address(host) == ip_address(entry.host());
    }
    let (host, domain) = (host.to_lowercase(), entry.host().to_lowercase());
    if domain.starts_with('.') {
        return host.ends_with(&domain);
    }
    host == domain || host.ends_with(&format!(".{domain}"))
}

fn is_in_network(address: IpAddr, network: IpAddr, bits: u32) -> bool {
    match (address, network) {
        (IpAddr::V4(address), IpAddr::V4(network)) => (address.to_bits() ^ network.to_bits()).leading_zeros() >= bits,
        (IpAddr::V6(address), IpAddr::V6(network)) => (address.to_bits() ^ network.to_bits()).leading_zeros() >= bits,
        (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => false,
    }
}

/// A tunnel was not opened. The text includes the causes.
#[derive(Debug, thiserror::Error)]
#[error("no tunnel through the proxy {proxy}: {why}")]
struct NoTunnel {
    proxy: Uri,
    why: String,
}

/// Opens TCP connections, directly or through a `CONNECT` tunnel.
#[derive(Clone)]
pub struct Connector {
    tcp: HttpConnector,
    proxy: Proxy,
}

impl Connector {
    /// A connector with a timeout for opening each connection.
    pub fn new(proxy: Proxy, timeout: Option<Duration>) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(timeout);
        Self { tcp, proxy }
    }

    async fn connect(self, target: Uri) -> Result<TokioIo<TcpStream>, BoxError> {
        let Some(Route { address, login }) = self.proxy.route(&target)? else {
            return Ok(self.tcp.oneshot(target).await?);
        };
        let mut tunnel = Tunnel::new(address.clone(), self.tcp);
        if let Some(login) = login {
            tunnel = tunnel.with_auth(login);
        }
        // Without a port, the tunnel would lead to 443 whatever the scheme is.
        let target: Uri = format!("{}:{}", target.host().unwrap_or_default(), port(&target)).parse()?;
        tunnel.oneshot(target).await.map_err(|error| {
            let causes = std::iter::successors(Some(&error as &dyn Error), |error| (*error).source());
            let why = causes.last().map(ToString::to_string).unwrap_or_default();
            NoTunnel { proxy: address, why }.into()
        })
    }
}

impl Service<Uri> for Connector {
    type Response = TokioIo<TcpStream>;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, BoxError>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, target: Uri) -> Self::Future {
        Box::pin(self.clone().connect(target))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route(url: &str, no_proxy: &str, target: &str) -> Result<Option<Route>, InvalidProxy> {
        let proxy = Proxy::from_variables(|name| match name {
            "HTTPS_PROXY" => Some(String::new()),
            "https_proxy" => Some(url.to_owned()),
            "NO_PROXY" => Some(no_proxy.to_owned()),
            _ => None,
        });
        proxy.route(&target.parse().expect("a URL"))
    }

    #[test]
    fn no_proxy_is_compared_with_the_target() {
        for (no_proxy, target, is_direct) in [
            ("", "https://api.example", false),
            ("", "http://api.example", true),
            ("", "https://127.0.0.2:6443", true),
            ("", "https://[::1]", true),
            ("", "https://localhost", true),
            ("proxy.example", "https://api.example", false),
            ("*", "https://192.0.2.1", true),
            ("a.example, API.example", "https://api.example", true),
            ("example", "https://api.example", true),
            ("pi.example", "https://api.example", false),
            (".api.example", "https://api.example", false),
            ("*.example", "https://api.example", true),
            ("api.example:443", "https://api.example", true),
            ("api.example:443", "https://api.example:6443", false),
            ("192.0.2.1:6443", "https://192.0.2.1:6443", true),
            ("2.1", "https://192.0.2.1", false),
            ("192.0.2.0/25", "https://192.0.2.127", true),
            ("192.0.2.0/25", "https://192.0.2.128", false),
            ("192.0.2.0/33", "https://192.0.2.0", false),
            ("2001:db8::/32", "https://[2001:db8::1]:6443", true),
            ("[2001:db8::1]:443", "https://[2001:db8:0::1]", true),
        ] {
            let found = route("proxy.example:3128", no_proxy, target).expect("a valid proxy");
            assert_eq!(found.is_none(), is_direct, "{no_proxy} and {target}");
        }
    }

    #[test]
    fn login_is_decoded_and_kept_out_of_the_address() {
        let found = route("http://me:p%40ss@proxy.example:3128/", "", "https://api.example");
        let address = Uri::from_static("http://proxy.example:3128");
        assert_eq!(found, Ok(Some(Route { address, login: Some(HeaderValue::from_static("Basic bWU6cEBzcw==")) })));
    }

    #[test]
    fn unusable_proxy_is_refused_only_where_it_is_needed() {
        for url in ["socks5://proxy.example", "https://proxy.example", "http://a b"] {
            assert_eq!(route(url, "", "https://api.example"), Err(InvalidProxy));
            assert_eq!(route(url, "example", "https://api.example"), Ok(None));
        }
    }
}
