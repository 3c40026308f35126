//! Reaches into a pod through `kubectl`.

use super::KubeArgs;
use super::fetch::{self, AskArgs};
use anyhow::{Context, bail};
use std::net::SocketAddr;
use std::process::{Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, Command};

pub(in crate::cli) struct Pod<'a> {
    pub(in crate::cli) kube: &'a KubeArgs,
    pub(in crate::cli) namespace: &'a str,
    pub(in crate::cli) name: &'a str,
}

/// A local address that leads to a port of the pod's loopback address, until this is dropped.
pub(in crate::cli) struct Tunnel {
    pub(in crate::cli) address: SocketAddr,
    kubectl: Child,
}

impl Tunnel {
    /// Completes when kubectl exits. It prints a line for each connection, and would stop at a full pipe.
    pub(in crate::cli) async fn closed(self) -> std::io::Result<()> {
        self.kubectl.wait_with_output().await.map(drop)
    }
}

impl Pod<'_> {
    pub(in crate::cli) async fn run(&self, container: &str, script: &str) -> anyhow::Result<Output> {
        let mut child = self.spawn("exec", &["--container", container, "--stdin", "--", "sh"])?;
        if let Some(mut input) = child.stdin.take() {
            // If kubectl has failed, its own message says more.
            let _ = input.write_all(script.as_bytes()).await;
        }
        Ok(child.wait_with_output().await?)
    }

    /// Without a local port, kubectl chooses a free one.
    pub(in crate::cli) async fn forward(&self, local: Option<u16>, port: u16) -> anyhow::Result<Tunnel> {
        let local = local.map(|local| local.to_string()).unwrap_or_default();
        let mut child = self.spawn("port-forward", &["--address=127.0.0.1", &format!("{local}:{port}")])?;
        let mut line = String::new();
        if let Some(output) = &mut child.stdout {
            BufReader::new(output).read_line(&mut line).await?;
        }
        match line.split(' ').find_map(|word| word.parse().ok()) {
            Some(address) => Ok(Tunnel { address, kubectl: child }),
            None => bail!("{}", String::from_utf8_lossy(&child.wait_with_output().await?.stderr).trim()),
        }
    }

    pub(in crate::cli) fn spawn(&self, verb: &str, arguments: &[&str]) -> anyhow::Result<Child> {
        let mut kubectl = Command::new("kubectl");
        kubectl.args([verb, "--namespace", self.namespace, self.name]);
        kubectl.args(self.kube.kubeconfig.as_ref().map(|path| format!("--kubeconfig={}", path.display())));
        kubectl.args(self.kube.context.as_ref().map(|context| format!("--context={context}")));
        kubectl.args(arguments).kill_on_drop(true);
        kubectl.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        kubectl.spawn().context("cannot run kubectl, which must be in PATH")
    }
}

/// The way to a pilot that the API server cannot reach. A port-forward goes through the kubelet.
pub(in crate::cli) struct Forwarding {
    kube: KubeArgs,
    has_worked: AtomicBool,
}

impl Forwarding {
    pub(in crate::cli) fn new(kube: &KubeArgs) -> Arc<Self> {
        Arc::new(Self { kube: kube.clone(), has_worked: AtomicBool::new(false) })
    }

    /// Whether it has worked where the proxy had failed, which is then not waited for again.
    pub(in crate::cli) fn is_preferred(&self) -> bool {
        self.has_worked.load(Ordering::Relaxed)
    }

    /// Opens a tunnel to the pilot in this pod.
    pub(in crate::cli) async fn open(&self, namespace: &str, name: &str, port: u16) -> Option<Tunnel> {
        let pod = Pod { kube: &self.kube, namespace, name };
        pod.forward(None, port).await.ok()
    }

    /// Reads an endpoint of the pilot in this pod.
    pub(in crate::cli) async fn get(
        &self,
        namespace: &str,
        name: &str,
        port: u16,
        endpoint: &str,
        timeout: Duration,
    ) -> Option<String> {
        let read = async {
            let tunnel = self.open(namespace, name, port).await?;
            fetch::bytes(&AskArgs { url: tunnel.address.to_string(), timeout }, endpoint).await.ok()
        };
        let body = tokio::time::timeout(timeout, read).await.ok()??;
        self.has_worked.store(true, Ordering::Relaxed);
        String::from_utf8(body.into()).ok()
    }
}
