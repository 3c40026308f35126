//! The HTTP client under `object_store`, built on the pilot's own TLS provider.

use super::Result;
use futures_util::stream::try_unfold;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Incoming;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::{Client, connect};
use hyper_util::rt::TokioExecutor;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse, HttpResponseBody,
    HttpService,
};
use protocol::backup::Failure;
use rustls::{ClientConfig, RootCertStore};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::error::Elapsed;
use tokio::time::timeout;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The limit for sending a request, and for each pause in its response.
const TIMEOUT: Duration = Duration::from_secs(180);

#[derive(Debug, Clone)]
pub(super) struct Http(Client<HttpsConnector<connect::HttpConnector>, HttpRequestBody>);

impl Http {
    /// A client that trusts the public CAs and those in `ca`.
    pub(super) fn new(ca: &[u8]) -> Result<Self> {
        let invalid = |why: String| {
            Failure::permanent(format!("ca.crt in the backup credentials is not a PEM certificate: {why}"))
        };
        let mut roots = RootCertStore { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec() };
        for certificate in pem::parse_many(ca).map_err(|error| invalid(error.to_string()))? {
            roots.add(certificate.into_contents().into()).map_err(|error| invalid(error.to_string()))?;
        }
        let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(Failure::permanent)?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let mut tcp = connect::HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let connector =
            HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1().wrap_connector(tcp);
        Ok(Self(Client::builder(TokioExecutor::new()).http1_max_buf_size(128 << 10).build(connector)))
    }
}

impl HttpConnector for Http {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

fn timed_out(elapsed: Elapsed) -> HttpError {
    HttpError::new(HttpErrorKind::Timeout, elapsed)
}

#[async_trait::async_trait]
impl HttpService for Http {
    async fn call(&self, request: HttpRequest) -> std::result::Result<HttpResponse, HttpError> {
        let response = timeout(TIMEOUT, self.0.request(request)).await.map_err(timed_out)?.map_err(|error| {
            HttpError::new(if error.is_connect() { HttpErrorKind::Connect } else { HttpErrorKind::Interrupted }, error)
        })?;
        let next_frame = |mut body: Incoming| async move {
            let frame = timeout(TIMEOUT, body.frame()).await.map_err(timed_out)?.transpose();
            frame
                .map(|frame| frame.map(|frame| (frame, body)))
                .map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error))
        };
        Ok(response.map(|body| HttpResponseBody::new(StreamBody::new(try_unfold(body, next_frame)))))
    }
}
