//! The operands of the backup commands. Both the cluster and the backup may be left out.

use crate::cli::cluster::{Cluster, KubeArgs};
use crate::cli::operands::{CANNOT_INFER, cluster_name, missing};
use crate::cli::output::text::quiet;
use crate::cli::output::{Output, WrongUsage};
use anyhow::{Context, bail};
use clap::Args;
use driver_core::backup::StorageArgs;
use policies::policy::nearest;
use protocol::backup::LATEST;

/// The cluster of a backup command, as it is written.
#[derive(Debug, Args)]
pub(in crate::cli) struct TargetArgs {
    /// The cluster's name. Default: the only one in the namespace. A destination is read only with a name.
    cluster: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

/// The cluster of a backup command.
pub(super) struct Target {
    pub(super) cluster: String,
    pub(super) kube: KubeArgs,
    pub(super) output: Output,
}

impl Target {
    pub(super) async fn connect(&self) -> anyhow::Result<Cluster> {
        Cluster::connect(&self.kube, Some(&self.cluster)).await
    }
}

impl TargetArgs {
    /// A destination is read without Kubernetes, and may hold the backups of many clusters.
    pub(super) fn check_named(&self, storage: &StorageArgs) -> Result<(), clap::Error> {
        if storage.destination.is_some() && self.cluster.is_none() { Err(missing("<CLUSTER>")) } else { Ok(()) }
    }

    /// Fails unless one of the operands can be the backup.
    pub(super) fn check_backup(&self, second: Option<&str>) -> Result<(), clap::Error> {
        match (self.cluster.as_deref(), second) {
            (_, Some(_)) => Ok(()),
            (Some(only), None) if is_backup(only) => Ok(()),
            (Some(only), None) => Err(missing(&format!("<BACKUP>\n\n{}", read_as_cluster(only)))),
            (None, None) => Err(missing("<BACKUP>")),
        }
    }

    pub(super) async fn resolve(self) -> anyhow::Result<Target> {
        let cluster = cluster_name(&self.kube, self.cluster).await?;
        Ok(Target { cluster, kube: self.kube, output: self.output })
    }

    /// The cluster, and the backup that must be named.
    pub(super) async fn with_backup(mut self, second: Option<String>) -> anyhow::Result<(Target, String)> {
        let backup = match second {
            Some(backup) => Some(backup),
            None => self.take_backup().await,
        };
        let Some(backup) = backup else {
            bail!(WrongUsage("the only operand is the name of a cluster: add the backup's name".to_owned()));
        };
        Ok((self.resolve().await?, backup))
    }

    /// The cluster, and the backup that is `latest` by default.
    pub(super) async fn with_backup_or_latest(mut self, second: Option<String>) -> anyhow::Result<(Target, String)> {
        if second.is_none()
            && let Some(backup) = self.take_backup().await
        {
            // The line is right if that operand was meant as the cluster, so this is no wrong usage.
            self.cluster = Some(Cluster::connect(&self.kube, None).await.context(CANNOT_INFER)?.name);
            return Ok((self.resolve().await?, backup));
        }
        Ok((self.resolve().await?, second.unwrap_or_else(|| LATEST.to_owned())))
    }

    /// Takes the first operand, if it looks like a backup and names no cluster.
    async fn take_backup(&mut self) -> Option<String> {
        let first = self.cluster.as_deref().filter(|first| is_backup(first))?;
        let is_cluster = Cluster::connect(&self.kube, Some(first)).await.is_ok();
        if is_cluster { None } else { self.cluster.take() }
    }
}

fn is_backup(word: &str) -> bool {
    word == LATEST || word.starts_with(|first: char| first.is_ascii_digit())
}

fn read_as_cluster(word: &str) -> String {
    let remedy = match nearest(word, &[LATEST]) {
        Some(meant) => format!("Did you mean `{meant}`?"),
        None => "`pilot backup list` shows the backups' names.".to_owned(),
    };
    format!("`{}` is not a backup's name, so it was read as the cluster. {remedy}", quiet(word))
}

/// One backup in a cluster or a destination, as it is written.
#[derive(Debug, Args)]
pub(in crate::cli) struct SelectionArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// The backup's name [default: latest].
    backup: Option<String>,
    #[command(flatten)]
    storage: StorageArgs,
}

/// One backup in a cluster or a destination.
pub(super) struct Selection {
    pub(super) target: Target,
    pub(super) backup: String,
    pub(super) storage: StorageArgs,
}

impl SelectionArgs {
    pub(super) fn check_named(&self) -> Result<(), clap::Error> {
        self.target.check_named(&self.storage)
    }

    pub(super) async fn resolve(self) -> anyhow::Result<Selection> {
        let (target, backup) = match self.storage.destination {
            Some(_) => (self.target.resolve().await?, self.backup.unwrap_or_else(|| LATEST.to_owned())),
            None => self.target.with_backup_or_latest(self.backup).await?,
        };
        Ok(Selection { target, backup, storage: self.storage })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn two_operands_are_cluster_and_backup_whatever_they_look_like() {
        let folder = tempfile::tempdir().unwrap();
        // Any lookup fails, because this file does not exist.
        let kube = KubeArgs { kubeconfig: Some(folder.path().join("config")), ..KubeArgs::default() };
        let args = || TargetArgs { cluster: Some("1db".to_owned()), kube: kube.clone(), output: Output::Text };
        let (target, backup) = args().with_backup_or_latest(Some(LATEST.to_owned())).await.unwrap();
        assert_eq!((target.cluster.as_str(), backup.as_str()), ("1db", LATEST));
        let alone = args().with_backup_or_latest(None).await.err().unwrap();
        assert_eq!(alone.to_string(), CANNOT_INFER);
    }
}
