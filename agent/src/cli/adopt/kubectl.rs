//! Reaches into a pod through `kubectl`.

use crate::cli::cluster::KubeArgs;
use anyhow::{Context, bail};
use std::net::SocketAddr;
use std::process::{Output, Stdio};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, Command};

pub(super) struct Pod<'a> {
    pub(super) kube: &'a KubeArgs,
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
}

/// A local address that leads to a port of the pod's loopback address, until this is dropped.
pub(super) struct Tunnel {
    pub(super) address: SocketAddr,
    _kubectl: Child,
}

impl Pod<'_> {
    pub(super) async fn run(&self, container: &str, script: &str) -> anyhow::Result<Output> {
        let mut child = self.spawn("exec", &["--container", container, "--stdin", "--", "sh"])?;
        if let Some(mut input) = child.stdin.take() {
            // If kubectl has failed, its own message says more.
            let _ = input.write_all(script.as_bytes()).await;
        }
        Ok(child.wait_with_output().await?)
    }

    pub(super) async fn forward(&self, port: u16) -> anyhow::Result<Tunnel> {
        let mut child = self.spawn("port-forward", &["--address=127.0.0.1", &format!(":{port}")])?;
        let mut line = String::new();
        if let Some(output) = &mut child.stdout {
            BufReader::new(output).read_line(&mut line).await?;
        }
        match line.split(' ').find_map(|word| word.parse().ok()) {
            Some(address) => Ok(Tunnel { address, _kubectl: child }),
            None => bail!("{}", String::from_utf8_lossy(&child.wait_with_output().await?.stderr).trim()),
        }
    }

    fn spawn(&self, verb: &str, arguments: &[&str]) -> anyhow::Result<Child> {
        let mut kubectl = Command::new("kubectl");
        kubectl.args([verb, "--namespace", self.namespace, self.name]);
        kubectl.args(self.kube.kubeconfig.as_ref().map(|path| format!("--kubeconfig={}", path.display())));
        kubectl.args(self.kube.context.as_ref().map(|context| format!("--context={context}")));
        kubectl.args(arguments).kill_on_drop(true);
        kubectl.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        kubectl.spawn().context("cannot run kubectl, which must be in PATH")
    }
}
