//! The `proxy` subresource of pods, through which the `pilot` command reads a pilot. Only GET, and only to loopback addresses.

use std::net::{IpAddr, SocketAddr};

use http_body_util::{BodyExt, Empty};
use hyper::body::Bytes;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use super::super::error::{ApiError, Reason};
use super::super::request::{Method, Request};
use super::stream::StreamBody;
use super::{SharedApi, http_response, lock};

type ExchangeError = Box<dyn std::error::Error + Send + Sync>;

/// What a request for `pods/NAME:PORT/proxy/PATH` reads.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Target {
    namespace: String,
    pod: String,
    port: u16,
    path: String,
}

impl Target {
    /// The target of this request, if it is one for the proxy.
    pub(super) fn of(request: &Request) -> Option<Self> {
        if request.method != Method::Get {
            return None;
        }
        let (namespace, rest) = request.path.strip_prefix("/api/v1/namespaces/")?.split_once("/pods/")?;
        let (pod, rest) = rest.split_once(':')?;
        let (port, path) = rest.split_once("/proxy/")?;
        let mut path = format!("/{path}");
        if !request.query.is_empty() {
            path = format!("{path}?{}", request.query);
        }
        Some(Self { namespace: namespace.to_owned(), pod: pod.to_owned(), port: port.parse().ok()?, path })
    }

    /// The pod's answer.
    pub(super) async fn forward(&self, api: &SharedApi) -> Result<http::Response<StreamBody>, ApiError> {
        let Some(address) = self.address(api).filter(IpAddr::is_loopback) else {
            return Err(ApiError::bad_request(format!("pod {} has no address on this machine", self.pod)));
        };
        let answer = self.exchange(SocketAddr::new(address, self.port)).await;
        answer.map_err(|error| ApiError::new(Reason::InternalError, format!("error trying to reach service: {error}")))
    }

    fn address(&self, api: &SharedApi) -> Option<IpAddr> {
        let api = lock(api);
        let pod = api.get(api.kind("", "pods")?, &self.namespace, &self.pod)?;
        pod["status"]["podIP"].as_str()?.parse().ok()
    }

    async fn exchange(&self, address: SocketAddr) -> Result<http::Response<StreamBody>, ExchangeError> {
        let stream = TokioIo::new(TcpStream::connect(address).await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
        tokio::spawn(connection);
        let request = http::Request::get(&self.path).header(http::header::HOST, address.to_string());
        let response = sender.send_request(request.body(Empty::<Bytes>::new())?).await?;
        let status = response.status().as_u16();
        let body = response.into_body().collect().await?.to_bytes();
        Ok(http_response(status, "application/octet-stream", StreamBody::whole(body)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(path: &str) -> Option<Target> {
        Target::of(&Request::get("admin", &format!("/api/v1/namespaces/shop/pods/{path}")))
    }

    #[test]
    fn only_a_proxy_path_with_a_port_has_a_target() {
        let expected = Target { namespace: "shop".into(), pod: "orders-0".into(), port: 7300, path: "/state".into() };
        assert_eq!(target("orders-0:7300/proxy/state"), Some(expected));
        assert_eq!(target("orders-0/status"), None);
        assert_eq!(target("orders-0:http/proxy/state"), None);
    }
}
