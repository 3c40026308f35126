//! `pilot setup`: writes Secrets from inside the cluster, so that their content is never in a manifest.

use crate::cli::output::{Done, Reply};
use crate::machine::kube_client;
use anyhow::{anyhow, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::{Args, Subcommand};
use ring::rand::{SecureRandom, SystemRandom};
use serde_json::{Map, Value, json};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The subcommands of `pilot setup`.
#[derive(Debug, Subcommand)]
pub(in crate::cli) enum SetupCommand {
    /// Create the Secret with a random mesh key. An existing Secret is left unchanged.
    Keys {
        /// Which Secret.
        #[command(flatten)]
        target: Target,
        /// The Secret's labels.
        #[arg(long, value_name = "KEY=VALUE,...", value_delimiter = ',', value_parser = label)]
        labels: Vec<(String, String)>,
    },
    /// Copy `username`, `password`, `database` and `ca.crt` into an existing Service Binding Secret.
    Binding {
        /// Which Secret.
        #[command(flatten)]
        target: Target,
        /// The directory with these files. The entry of a missing file is removed, except for `database`.
        directory: PathBuf,
    },
}

/// The Secret to write.
#[derive(Debug, Args)]
pub(in crate::cli) struct Target {
    /// The Secret's name.
    #[arg(value_parser = name)]
    secret: String,
    /// The Secret's namespace.
    #[arg(short, long, env = "POD_NAMESPACE", value_name = "NAME", value_parser = name)]
    namespace: String,
    /// A kubeconfig file. Default: the pod's ServiceAccount.
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
}

fn name(text: &str) -> Result<String, &'static str> {
    bootstrap::names::is_subdomain(text)
        .then(|| text.to_owned())
        .ok_or("use lower-case letters, digits, dashes and dots")
}

fn label(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned())).ok_or("write KEY=VALUE")
}

pub(in crate::cli) async fn run(command: SetupCommand) -> Done {
    let (SetupCommand::Keys { target, .. } | SetupCommand::Binding { target, .. }) = &command;
    let Target { secret, namespace, kubeconfig } = target;
    let secrets = format!("/api/v1/namespaces/{namespace}/secrets");
    let (request, content_type, body) = match &command {
        SetupCommand::Keys { labels, .. } => {
            (http::Request::post(secrets), "application/json", new_keys(secret, labels)?)
        }
        SetupCommand::Binding { directory, .. } => {
            (http::Request::patch(format!("{secrets}/{secret}")), "application/merge-patch+json", entries(directory)?)
        }
    };
    let request = request.header("content-type", content_type).body(body.to_string().into_bytes());
    let client = kube_client::client(kubeconfig.as_deref()).await?;
    match client.request_text(request?).await {
        Ok(_) => Ok(Reply::text(format!("wrote Secret {secret}\n"))),
        Err(kube::Error::Api(status)) if status.reason == "AlreadyExists" => {
            Ok(Reply::text(format!("Secret {secret} exists and is left unchanged\n")))
        }
        Err(error) => Err(anyhow!("cannot write Secret {secret} in namespace {namespace}: {error}")),
    }
}

fn new_keys(secret: &str, labels: &[(String, String)]) -> anyhow::Result<Value> {
    let mut key = [0; 32];
    SystemRandom::new()
        .fill(&mut key)
        .map_err(|_| anyhow!("the system provides no random numbers for the mesh key"))?;
    Ok(json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {
            "name": secret,
            "labels": Value::from_iter(labels.iter().cloned()),
            // Argo CD may take an object with the cluster's labels for its own, and prune it because it is not in Git.
            "annotations": {
                "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
                "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
            },
        },
        "stringData": { "first": STANDARD.encode(key), "primary": "first" },
    }))
}

/// The merge patch that makes a Secret's entries equal to the files.
fn entries(directory: &Path) -> anyhow::Result<Value> {
    let mut data = Map::new();
    for name in ["username", "password", "ca.crt", "database"] {
        let value = match std::fs::read(directory.join(name)) {
            Ok(content) => STANDARD.encode(content).into(),
            // Most clusters have no such file, and their users may have added the entry.
            Err(error) if error.kind() == ErrorKind::NotFound && name == "database" => continue,
            Err(error) if error.kind() == ErrorKind::NotFound => Value::Null,
            Err(error) => bail!("cannot read {name} in {}: {error}", directory.display()),
        };
        data.insert(name.to_owned(), value);
    }
    Ok(json!({ "data": data }))
}
