//! A slow validating admission webhook on PVC updates, in a namespace with more PVCs than fit on one page of a list.

use super::story::{Outcome, PATIENCE, Story, Told, answered, must};
use crate::cluster::{hook, kubectl};
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use k8s_openapi::ByteString;
use rustls::pki_types::PrivateKeyDer;
use serde_json::{Value, json};
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;

/// An IP address of this machine that the API server can connect to.
const ADDRESS: &str = "PILOT_E2E_WEBHOOK_ADDRESS";
const DELAY: Duration = Duration::from_secs(3);
/// More than one page of a list. Their names sort before those of the members' PVCs.
const FOREIGN_PVCS: usize = 510;

/// Checks the prerequisites beyond the cluster and the images.
pub(crate) fn needs() -> Result<(), String> {
    address().map(drop)
}

fn address() -> Result<String, String> {
    hook(ADDRESS, "an IP address at which the API server reaches this machine")
}

/// A running, registered webhook. Dropping it removes it.
struct Webhook {
    name: String,
    server: JoinHandle<()>,
    /// How many of the pilots' writes it has delayed.
    delayed: Arc<AtomicUsize>,
}

impl Webhook {
    async fn start(namespace: &str) -> Result<Self, Box<dyn Error>> {
        let address = address()?;
        let listener = TcpListener::bind((address.as_str(), 0)).await?;
        let url = format!("https://{}/", listener.local_addr()?);
        let rcgen::CertifiedKey { cert, signing_key } = rcgen::generate_simple_self_signed([address])?;
        let key = PrivateKeyDer::Pkcs8(signing_key.serialize_der().into());
        let tls = rustls::ServerConfig::builder_with_provider(Arc::new(driver_core::tls::mounted::provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![cert.der().clone()], key)?;
        let delayed = Arc::default();
        let server = tokio::spawn(serve(listener, TlsAcceptor::from(Arc::new(tls)), Arc::clone(&delayed)));
        let webhook = Self { name: namespace.to_owned(), server, delayed };
        let configuration = json!({
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "metadata": { "name": webhook.name },
            "webhooks": [{
                "name": "slow.test.pilotmesh.io",
                "admissionReviewVersions": ["v1"],
                "sideEffects": "None",
                "failurePolicy": "Ignore",
                "clientConfig": { "url": url, "caBundle": ByteString(cert.pem().into_bytes()) },
                "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": namespace } },
                "rules": [{
                    "apiGroups": [""],
                    "apiVersions": ["v1"],
                    "operations": ["UPDATE"],
                    "resources": ["persistentvolumeclaims"],
                }],
            }],
        });
        kubectl(&["create", "-f", "-"], Some(&configuration.to_string()))?;
        Ok(webhook)
    }
}

impl Drop for Webhook {
    fn drop(&mut self) {
        if let Err(error) = kubectl(&["delete", "validatingwebhookconfiguration", &self.name], None) {
            println!("the webhook was not removed: {error}");
        }
        self.server.abort();
    }
}

async fn serve(listener: TcpListener, tls: TlsAcceptor, delayed: Arc<AtomicUsize>) {
    while let Ok((stream, _)) = listener.accept().await {
        let (tls, delayed) = (tls.clone(), Arc::clone(&delayed));
        tokio::spawn(async move {
            let Ok(stream) = tls.accept(stream).await else { return };
            let service = hyper::service::service_fn(|request| review(request, Arc::clone(&delayed)));
            let stream = hyper_util::rt::TokioIo::new(stream);
            // The API server closes the connection when a client gives up.
            let _ = hyper::server::conn::http1::Builder::new().serve_connection(stream, service).await;
        });
    }
}

/// Allows every request, after the delay.
async fn review(
    request: http::Request<Incoming>,
    delayed: Arc<AtomicUsize>,
) -> Result<http::Response<Full<Bytes>>, Box<dyn Error + Send + Sync>> {
    let review: Value = serde_json::from_slice(&request.into_body().collect().await?.to_bytes())?;
    tokio::time::sleep(DELAY).await;
    if review["request"]["userInfo"]["username"].as_str().is_some_and(|user| user.ends_with(":cassandra-pilot")) {
        delayed.fetch_add(1, Ordering::Relaxed);
    }
    let allowed = json!({
        "apiVersion": "admission.k8s.io/v1",
        "kind": "AdmissionReview",
        "response": { "uid": review["request"]["uid"], "allowed": true },
    });
    Ok(http::Response::builder().header("content-type", "application/json").body(allowed.to_string().into())?)
}

impl Story {
    /// Creates PVCs that belong to no member and are never bound.
    pub(crate) async fn crowd_namespace(&mut self) -> Outcome {
        let pvc = |number: usize| {
            json!({
                "apiVersion": "v1",
                "kind": "PersistentVolumeClaim",
                "metadata": { "name": format!("another-{number}") },
                "spec": {
                    "storageClassName": "",
                    "accessModes": ["ReadWriteOnce"],
                    "resources": { "requests": { "storage": "1Mi" } },
                },
            })
        };
        let items: Vec<Value> = (0..FOREIGN_PVCS).map(pvc).collect();
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": items });
        kubectl(&["--namespace", &self.cluster.namespace, "create", "-f", "-"], Some(&list.to_string()))?;
        Ok(Told::Shown)
    }

    /// The first member initializes the cluster and two more join, while every PVC update takes [`DELAY`].
    pub(crate) async fn form_behind_slow_webhook(&mut self) -> Outcome {
        let webhook = Webhook::start(&self.cluster.namespace).await.map_err(|error| format!("the webhook: {error}"))?;
        let begun = Instant::now();
        self.form().await?;
        let seen = self.watcher.until("three members", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        for pod in seen.pods.keys() {
            let host_id = seen.mesh.identity(pod).ok_or_else(|| format!("{pod} has no host ID"))?;
            answered(async || {
                let annotated = self.claim(pod).await?["metadata"]["annotations"]["pilotmesh.io/identity"] == host_id;
                Ok(must(annotated, format!("the PVC of {pod} is not annotated with its host ID")))
            })
            .await?;
        }
        // With `failurePolicy: Ignore`, a webhook that the API server cannot reach would go unnoticed.
        let delayed = webhook.delayed.load(Ordering::Relaxed);
        must(delayed >= 3, format!("the webhook saw only {delayed} of the pilots' writes: check {ADDRESS}"))?;
        let epochs = self.watcher.now().epochs_of_one_coordinator()?;
        let evidence = format!("{delayed} PVC writes delayed by {DELAY:?}; {FOREIGN_PVCS} other PVCs; {epochs} epochs");
        self.evidence.step("form behind a slow admission webhook", begun.elapsed(), None, evidence);
        Ok(Told::Shown)
    }
}
