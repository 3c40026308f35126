//! Chooses the one member that `pilot top` and `pilot dashboard` show.

use super::objects::name_of;
use super::source::Source;
use super::{Cluster, KubeArgs, kubectl};
use crate::cli::cluster;
use anyhow::Context;
use protocol::primary::{ROLE_LABEL, RoleLabel};
use serde_json::Value;
use std::path::PathBuf;
use std::time::Duration;

const PILOT_TIMEOUT: Duration = Duration::from_secs(2);
/// Stands for the run directory in a sandbox, whose pods are local processes.
const SANDBOX_DIRECTORY: &str = "$(VOLUME_SHARED)/";

pub(in crate::cli) struct Member {
    pub(in crate::cli) cluster: Cluster,
    pub(in crate::cli) pod: Value,
    kube: KubeArgs,
}

impl Member {
    /// The named pod, or else the primary even if it is unready, or else any member.
    pub(in crate::cli) async fn find(kube: &KubeArgs, name: Option<&str>) -> anyhow::Result<Self> {
        let cluster = Cluster::connect(kube, name).await?;
        let mut pods = cluster.pods().await?;
        pods.retain(|pod| cluster::agent(pod).is_some() && pod["status"]["podIP"].is_string());
        if let Some(name) = name.filter(|name| *name != cluster.name) {
            let is_in_set = |pod: &str| pod.rsplit_once('-').is_some_and(|(set, _)| set == name);
            pods.retain(|pod| name_of(pod) == name || is_in_set(name_of(pod)));
        }
        let is_labelled = |pod: &Value| pod["metadata"]["labels"][ROLE_LABEL] == RoleLabel::Primary.as_str();
        pods.sort_by_key(|pod| (!is_labelled(pod), !cluster::is_ready(pod)));
        // A primary that refuses clients may have lost its label.
        if cluster.profile().has_primary
            && pods.len() > 1
            && !pods.iter().any(is_labelled)
            && let Ok(source) = Source::best(&cluster, PILOT_TIMEOUT).await
            && let Ok(primary) = source.primary().await
        {
            pods.sort_by_key(|pod| name_of(pod) != primary.as_str());
        }
        let pod = pods.into_iter().next().with_context(|| {
            format!(
                "{} has no running pilot: see `kubectl -n {} get pods`",
                name.unwrap_or(&cluster.name),
                cluster.namespace
            )
        })?;
        Ok(Self { cluster, pod, kube: kube.clone() })
    }

    /// Every member of the same cluster that has a pod, the primary first.
    pub(in crate::cli) async fn all(&self) -> anyhow::Result<Vec<Self>> {
        let mut pods = self.cluster.pods().await?;
        pods.retain(|pod| cluster::agent(pod).is_some());
        let member = |pod| Self { cluster: self.cluster.clone(), pod, kube: self.kube.clone() };
        let mut members: Vec<Self> = pods.into_iter().map(member).collect();
        members.sort_by_key(|member| member.role() != Some(RoleLabel::Primary.as_str()));
        Ok(members)
    }

    pub(in crate::cli) fn name(&self) -> &str {
        name_of(&self.pod)
    }

    pub(in crate::cli) fn role(&self) -> Option<&str> {
        self.pod["metadata"]["labels"][ROLE_LABEL].as_str()
    }

    /// Whether its role has changed, or `name` stands for a primary that is now another pod.
    pub(in crate::cli) async fn is_outdated(&self, name: Option<&str>) -> bool {
        if !self.cluster.profile().has_primary {
            return false;
        }
        let follows_primary = name.is_none_or(|name| name == self.cluster.name);
        let primary = Some(RoleLabel::Primary.as_str());
        self.cluster.pods().await.unwrap_or_default().iter().any(|pod| {
            let role = pod["metadata"]["labels"][ROLE_LABEL].as_str();
            if name_of(pod) == self.name() { role != self.role() } else { follows_primary && role == primary }
        })
    }

    pub(in crate::cli) fn kubectl(&self) -> kubectl::Pod<'_> {
        kubectl::Pod { kube: &self.kube, namespace: &self.cluster.namespace, name: self.name() }
    }

    /// The pilot's container.
    pub(in crate::cli) fn agent(&self) -> &Value {
        cluster::agent(&self.pod).unwrap_or(&Value::Null)
    }

    pub(in crate::cli) fn launcher_socket(&self) -> &str {
        cluster::flag(self.agent(), "--launcher-socket", "PILOT_LAUNCHER_SOCKET")
            .unwrap_or("/var/run/pilot/launcher.sock")
    }

    /// That socket on this machine, if the member is in a sandbox. Its pods' directories are beside its kubeconfig.
    pub(in crate::cli) fn sandbox_socket(&self) -> Option<PathBuf> {
        self.launcher_socket().strip_prefix(SANDBOX_DIRECTORY)?;
        let kubeconfig = self.kube.kubeconfig.clone().or_else(|| std::env::var_os("KUBECONFIG").map(PathBuf::from))?;
        let pod = self.pod["metadata"]["uid"].as_str()?.split('-').next()?;
        Some(kubeconfig.with_file_name("pods").join(pod).join("shared/launcher.sock"))
    }

    /// The arguments that name this member in another command.
    pub(in crate::cli) fn arguments(&self) -> String {
        self.arguments_for(self.name())
    }

    /// The same for another pod or a cluster in its namespace.
    pub(in crate::cli) fn arguments_for(&self, name: &str) -> String {
        let kubeconfig = self.kube.kubeconfig.iter().map(|path| format!("--kubeconfig {} ", path.display()));
        let context = self.kube.context.iter().map(|context| format!("--context {context} "));
        let flags: String = kubeconfig.chain(context).collect();
        format!("{flags}-n {} {name}", self.cluster.namespace)
    }
}
