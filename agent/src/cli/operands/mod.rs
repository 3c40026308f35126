//! Operands that can be read in two ways, or left out. Each command resolves its own after parsing.

pub(super) mod fallback;

use super::cluster::{Cluster, KubeArgs};
use super::output::WrongUsage;
use super::output::text::quiet;
use anyhow::{Context, bail};
use clap::error::ErrorKind;

pub(super) const CANNOT_INFER: &str = "cannot infer <CLUSTER>";

/// What clap says of a required argument, for one that only the other operands make required.
pub(super) fn missing(argument: &str) -> clap::Error {
    let message = format!("the following required arguments were not provided:\n  {argument}");
    clap::Error::raw(ErrorKind::MissingRequiredArgument, message)
}

/// The named cluster, or else the namespace's only one.
pub(super) async fn cluster_name(kube: &KubeArgs, name: Option<String>) -> anyhow::Result<String> {
    match name {
        Some(name) => Ok(name),
        None => Ok(Cluster::connect(kube, None).await.context(WrongUsage(CANNOT_INFER.to_owned()))?.name),
    }
}

/// Turns `CLUSTER MEMBER` into `MEMBER`, once the kubeconfig has shown that they belong together.
pub(super) async fn narrow_to_member(
    kube: &mut KubeArgs,
    first: Option<&mut String>,
    member: Option<&str>,
) -> anyhow::Result<()> {
    let (Some(first), Some(member)) = (first, member) else { return Ok(()) };
    let owner = Cluster::connect(kube, Some(member)).await?;
    if owner.name != *first || owner.name == member {
        bail!(quiet(&format!("{member} is not a member of a cluster named {first}")));
    }
    if !kube.is_given() {
        kube.namespace = Some(owner.namespace);
    }
    member.clone_into(first);
    Ok(())
}
