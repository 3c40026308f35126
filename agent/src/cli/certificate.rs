//! `pilot certificate`.

use super::cluster::objects::name_of;
use super::cluster::{Cluster, KubeArgs};
use super::output::report::Report;
use super::output::text::quiet;
use super::output::{Done, Output};
use crate::access::authority::Parsed;
use crate::access::certificate::{Certificates, MOUNTED_ISSUER};
use crate::access::issue_time;
use crate::access::secrets::Secrets;
use bootstrap::access::Generated;
use clap::{Args, Subcommand};
use humantime::format_rfc3339_seconds;
use serde_json::{Value, json};
use std::time::SystemTime;

#[derive(Debug, Subcommand)]
pub(super) enum CertificateCommand {
    /// Show the names and the expiry of the certificate and its CA.
    Show(CertificateTarget),
    /// Switch to a new CA. Clients that trust only the old one keep working.
    RotateCa(CertificateTarget),
    /// End a rotation. Clients that trust only the old CA can then no longer connect.
    DropOldCa(CertificateTarget),
}

#[derive(Debug, Args)]
pub(super) struct CertificateTarget {
    /// The cluster's name. Default: the only one in the namespace.
    cluster: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Debug, PartialEq, thiserror::Error)]
enum Refusal {
    #[error("this cluster has no generated certificate: renew your own in its Secret")]
    OwnCertificate,
    #[error("pod {0} does not have the new CA's certificate yet: wait a few minutes, and check that its pilot runs")]
    NotMounted(String),
    #[error(
        "the server in pod {0} reads the CA only when it starts: first restart the members (docs/tasks/restart.md)"
    )]
    NotRestarted(String),
}

pub(super) async fn run(command: CertificateCommand) -> Done {
    let (CertificateCommand::Show(target)
    | CertificateCommand::RotateCa(target)
    | CertificateCommand::DropOldCa(target)) = &command;
    let cluster = Cluster::connect(&target.kube, target.cluster.as_deref()).await?;
    let secrets = cluster.secrets().await?;
    anyhow::ensure!(secrets.spec.generates(Generated::Certificate), Refusal::OwnCertificate);
    let mut now = SystemTime::now();
    if !matches!(command, CertificateCommand::Show(_)) {
        now = issue_time::agreed(&secrets, now).await?;
    }
    let mut certificates = Certificates::load(&secrets, now).await?.ok_or(Refusal::OwnCertificate)?;
    let is_rotating = certificates.authority.is_rotating();
    let mut text = match command {
        CertificateCommand::Show(_) => {
            return report(&cluster, &certificates)?.reply(target.output, &describe(&certificates)?);
        }
        CertificateCommand::RotateCa(_) if is_rotating => "A rotation is already under way.".to_owned(),
        CertificateCommand::RotateCa(_) => {
            certificates.authority.rotate(now)?;
            "The cluster has a new CA, and trusts both.".to_owned()
        }
        CertificateCommand::DropOldCa(_) => {
            if is_rotating {
                let root = certificates.root()?;
                let pods = cluster.pods().await?;
                pods.iter().try_for_each(|pod| check_switched(&secrets, &root, pod))?;
            }
            certificates.authority.finish_rotation();
            "The cluster has one CA.".to_owned()
        }
    };
    if !secrets.profile.security.reloads_ca {
        text.push_str(" Restart the members, which read the CA only when they start.");
    }
    if certificates.authority.is_rotating() {
        let next = format!("pilot certificate drop-old-ca -n {} {}", cluster.namespace, cluster.name);
        text.push_str(&format!(" When all clients have the new ca.crt, run:\n  {next}"));
    }
    certificates.save(&secrets, now).await?;
    Report::of(&cluster).reply(target.output, &format!("{text}\n"))
}

/// A pod that is not running gets the current files when it starts.
fn check_switched(secrets: &Secrets, root: &Parsed, pod: &Value) -> Result<(), Refusal> {
    let metadata = &pod["metadata"];
    if pod["status"]["phase"] != "Running" || metadata["deletionTimestamp"].is_string() {
        return Ok(());
    }
    let created = metadata["creationTimestamp"].as_str().and_then(|time| humantime::parse_rfc3339(time).ok());
    if !secrets.profile.security.reloads_ca && created < Some(root.issued) {
        return Err(Refusal::NotRestarted(name_of(pod).to_owned()));
    }
    if metadata["annotations"][MOUNTED_ISSUER] != root.issuer {
        return Err(Refusal::NotMounted(name_of(pod).to_owned()));
    }
    Ok(())
}

fn report(cluster: &Cluster, certificates: &Certificates) -> anyhow::Result<Report> {
    let fields = |parsed: Parsed| {
        let expires = format_rfc3339_seconds(parsed.expires).to_string();
        json!({ "issuer": parsed.issuer, "expires": expires, "names": parsed.names })
    };
    Ok(Report::of(cluster)
        .with("ca", fields(certificates.root()?))
        .with("oldCa", Parsed::of(&certificates.authority.previous).map(fields))
        .with("certificate", certificates.leaf().map(fields)))
}

fn describe(certificates: &Certificates) -> anyhow::Result<String> {
    let line = |what: &str, parsed: &Parsed| {
        format!("{what:<13}{}, until {}\n", quiet(&parsed.issuer), format_rfc3339_seconds(parsed.expires))
    };
    let mut text = line("CA", &certificates.root()?);
    text.extend(Parsed::of(&certificates.authority.previous).map(|old| line("Old CA", &old)));
    if let Some(leaf) = certificates.leaf() {
        text.push_str(&line("Certificate", &leaf));
        text.extend(leaf.names.iter().map(|name| format!("  {}\n", quiet(name))));
    }
    Ok(text)
}
