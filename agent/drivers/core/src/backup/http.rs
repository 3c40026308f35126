//! The HTTP client under `object_store`, built on the pilot's own TLS provider.

use super::Result;
use super::archive::{Archived, Tiers};
use super::crc_uploads::{self, Confirmed};
use crate::proxy::{Connector, Proxy};
use futures_util::stream::try_unfold;
use http::{HeaderValue, Method};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Incoming;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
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
pub(super) struct Http {
    client: Client<HttpsConnector<Connector>, HttpRequestBody>,
    /// Receives the listings, if the store has archive classes.
    pub(super) tiers: Option<Tiers>,
    /// Google's KMS key, for which `object_store` has no option.
    pub(super) google_kms_key: Option<HeaderValue>,
}

impl Http {
    /// A client that trusts the public CAs and those in `ca`.
    pub(super) fn new(ca: &[u8], proxy: Proxy) -> Result<Self> {
        let invalid = |why: String| {
            Failure::permanent(format!("ca.crt in the backup credentials is not a PEM certificate: {why}"))
        };
        let mut roots = RootCertStore { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec() };
        for certificate in pem::parse_many(ca).map_err(|error| invalid(error.to_string()))? {
            roots.add(certificate.into_contents().into()).map_err(|error| invalid(error.to_string()))?;
        }
        let tls = ClientConfig::builder_with_provider(Arc::new(crate::tls::mounted::provider()))
            .with_safe_default_protocol_versions()
            .map_err(Failure::permanent)?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let tcp = Connector::new(proxy, Some(CONNECT_TIMEOUT));
        let connector =
            HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1().wrap_connector(tcp);
        let client = Client::builder(TokioExecutor::new()).http1_max_buf_size(128 << 10).build(connector);
        Ok(Self { client, tiers: None, google_kms_key: None })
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
    async fn call(&self, mut request: HttpRequest) -> std::result::Result<HttpResponse, HttpError> {
        if request.method() == Method::PUT
            && let Some(key) = &self.google_kms_key
        {
            request.headers_mut().insert("x-goog-encryption-kms-key-name", key.clone());
        }
        let mut query = request.uri().query().unwrap_or_default().split('&');
        let is_listing = query.any(|pair| matches!(pair, "list-type=2" | "comp=list"));
        let has_tls = request.uri().scheme_str() == Some("https");
        let crc = request.headers().get(crc_uploads::HEADER).cloned();
        let mut response = self.send(request).await?;
        if has_tls && crc.is_some_and(|crc| crc_uploads::confirms(response.headers(), &crc)) {
            response.extensions_mut().insert(Confirmed);
        }
        if response.headers().contains_key("x-amz-archive-status") {
            response.extensions_mut().insert(Archived);
        }
        if !is_listing || !response.status().is_success() {
            return Ok(response);
        }
        let Some(tiers) = &self.tiers else { return Ok(response) };
        let (head, body) = response.into_parts();
        let page = body.bytes().await?;
        tiers.read(&page).map_err(|error| HttpError::new(HttpErrorKind::Decode, error))?;
        Ok(HttpResponse::from_parts(head, page.into()))
    }
}

impl Http {
    async fn send(&self, request: HttpRequest) -> std::result::Result<HttpResponse, HttpError> {
        let response = timeout(TIMEOUT, self.client.request(request)).await.map_err(timed_out)?.map_err(|error| {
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
