//! The approval of a [restored namespace](policies::assess::copies). It is one conditional write of the cluster state.

use super::{Awaited, TRIES};
use crate::cli::cluster::objects::{change, text};
use crate::cli::cluster::source::Source;
use crate::cli::cluster::{self, Cluster};
use crate::cli::output::text::quiet;
use crate::clock::unix_now;
use anyhow::{Context, Error, anyhow, bail};
use policies::assess::copies::{self, GUIDE, RECOGNIZED, describe};
use protocol::id::{PilotName, Uid};
use protocol::record::ClusterState;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

const STATE_WITHIN: Duration = Duration::from_secs(10);

/// The cluster that this operation is about, if it is such an approval.
pub(super) fn cluster_of(operation: &str) -> Option<&str> {
    operation.strip_prefix(copies::operation("").as_str())
}

/// The approval, if it would be accepted now.
pub(super) async fn pending(cluster: &Cluster) -> Option<Awaited> {
    let found = Found::read(cluster).await.ok()?;
    found.check(cluster).await.ok()?;
    Some(found.awaited(cluster, false))
}

/// Makes the copies a cluster of their own, unless that is done.
pub(super) async fn approve(cluster: &Cluster) -> anyhow::Result<Awaited> {
    let refused = || format!("cannot approve {}", copies::operation(&cluster.name));
    let resource = state_resource(cluster);
    for _ in 0..TRIES {
        let found = Found::read(cluster).await.with_context(refused)?;
        if found.is_approved() {
            return Ok(found.awaited(cluster, true));
        }
        found.check(cluster).await.with_context(refused)?;
        let now = unix_now();
        let copy = copies::accept(&found.record, &found.claims, now).map_err(Error::msg).with_context(refused)?;
        let patch = json!({ "data": { "record": copy.encode()? } });
        if change(&cluster.client, &cluster.path(&resource), "approve", &found.object, patch).await? {
            return Ok(found.awaited(cluster, true));
        }
    }
    Err(anyhow!("{resource} changed {TRIES} times meanwhile: try again").context(refused()))
}

/// A restored Helm release lists the original's objects, with their namespace.
pub(super) fn helm_warning(cluster: &Cluster) -> Option<String> {
    let original = cluster.sets.first()?["metadata"]["annotations"]["meta.helm.sh/release-namespace"].as_str()?;
    (original != cluster.namespace).then(|| {
        format!(
            "warning: the restored Helm release still lists the objects in namespace {}, and `helm upgrade` or `helm \
             uninstall` here can delete them. First replace the release, as {GUIDE} describes",
            quiet(original)
        )
    })
}

/// The cluster state, and the PVCs that its members have now.
struct Found {
    object: Value,
    record: ClusterState,
    claims: BTreeMap<PilotName, Uid>,
}

impl Found {
    async fn read(cluster: &Cluster) -> anyhow::Result<Self> {
        let resource = state_resource(cluster);
        let object = require(cluster, &resource).await?;
        let record = ClusterState::decode(&text(&object, "/data/record")?)
            .with_context(|| format!("cannot parse the cluster state in {resource}"))?;
        let mut claims = BTreeMap::new();
        for (name, member) in &record.members {
            let claim = require(cluster, &format!("persistentvolumeclaims/{}", claim_name(cluster, name))).await?;
            let uid = Uid::new(text(&claim, "/metadata/uid")?);
            let is_recorded = uid == member.claim;
            claims.insert(name.clone(), uid);
            // Unless it was approved before, one is enough to decide, however large the cluster is.
            if is_recorded && record.accepted_copies.earlier_ids.is_empty() {
                break;
            }
        }
        Ok(Self { object, record, claims })
    }

    fn member_on_recorded_claim(&self) -> Option<&PilotName> {
        let mut members = self.record.members.iter();
        members.find(|(name, member)| self.claims.get(*name) == Some(&member.claim)).map(|(name, _)| name)
    }

    fn is_approved(&self) -> bool {
        let is_recorded = self.record.members.iter().all(|(name, member)| self.claims.get(name) == Some(&member.claim));
        is_recorded && !self.claims.is_empty() && !self.record.accepted_copies.earlier_ids.is_empty()
    }

    async fn check(&self, cluster: &Cluster) -> anyhow::Result<()> {
        if self.record.members.is_empty() {
            bail!("the cluster state has no members: see `pilot why`");
        }
        if let Some(name) = self.member_on_recorded_claim() {
            bail!("{name} is on its original PVC, so this is no restored cluster: see `pilot why`");
        }
        for name in self.record.members.keys() {
            require_offer(cluster, name).await?;
        }
        if cluster.secrets().await?.spec.follow.is_some() {
            bail!("the copy would connect to `follow.server`: remove that setting, as {GUIDE} describes");
        }
        Ok(())
    }

    fn awaited(&self, cluster: &Cluster, approved: bool) -> Awaited {
        Awaited {
            operation: copies::operation(&cluster.name),
            claim: self.claims.keys().next().map(|name| claim_name(cluster, name)).unwrap_or_default(),
            why: describe(&cluster.name, &Ok(())),
            approved,
        }
    }
}

/// Each pilot must offer the approval itself. One that does not would start under the original's ID, and write to its archive.
async fn require_offer(cluster: &Cluster, name: &PilotName) -> anyhow::Result<()> {
    let pod = require(cluster, &format!("pods/{name}")).await?;
    let state: Value = Source::pod(cluster, &pod, STATE_WITHIN).get("/state").await?;
    let trouble = state["self"]["trouble"].as_str().unwrap_or_default();
    if trouble.contains(copies::operation(&cluster.name).as_str()) {
        return Ok(());
    }
    if trouble.starts_with(RECOGNIZED) {
        bail!("{}. See {GUIDE}", quiet(trouble));
    }
    bail!(
        "the pilot of {name} does not report restored volumes: wait until `pilot status` shows every member waiting to \
         start. If the pilots are older than this command, set a newer pilot image and delete the pods"
    )
}

async fn require(cluster: &Cluster, resource: &str) -> anyhow::Result<Value> {
    let found = cluster.read(resource).await?.filter(|object| object["metadata"]["deletionTimestamp"].is_null());
    found.with_context(|| format!("{resource} is missing or terminating: let the restore finish, or see {GUIDE}"))
}

fn state_resource(cluster: &Cluster) -> String {
    format!("configmaps/{}", bootstrap::names::record(&cluster.name))
}

fn claim_name(cluster: &Cluster, member: &PilotName) -> String {
    let set = cluster.sets.iter().find(|set| cluster::owns(set, member.as_str()));
    let agent = set.and_then(|set| cluster::agent(&set["spec"]["template"]));
    let template = agent.and_then(|agent| cluster::flag(agent, "--claim-template", "PILOT_CLAIM_TEMPLATE"));
    format!("{}-{member}", template.unwrap_or("data"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answered::answered;
    use policies::assess::copies::Obstacle;
    use std::sync::{Arc, Mutex};

    /// A cluster of one member that was recorded on the PVC `old`, and each version of its cluster state.
    fn restored(claim: &'static str, trouble: String) -> (Cluster, Arc<Mutex<Vec<Value>>>) {
        let record = json!({
            "cluster": "k", "epoch": 4, "roster": [], "roster_revision": 1, "next_operation": 7,
            "members": { "orders-0": { "claim": "old", "identity": "a" } },
        });
        let state = json!({ "metadata": { "resourceVersion": "5" }, "data": { "record": record.to_string() } });
        let versions = Arc::new(Mutex::new(vec![state]));
        let stored = versions.clone();
        let client = answered(move |path, sent| {
            let mut stored = stored.lock().unwrap();
            if !sent.is_null() {
                stored.push(sent);
            }
            match path.rsplit('/').next().unwrap() {
                "orders-pilots" => stored.last().unwrap().clone(),
                "data-orders-0" => json!({ "metadata": { "uid": claim } }),
                "orders-0" => json!({ "metadata": { "name": "orders-0" } }),
                "state" => json!({ "self": { "trouble": trouble } }),
                _ => Value::Null,
            }
        });
        let cluster =
            Cluster { client, namespace: "shop".into(), name: "orders".into(), sets: Vec::new(), forwarding: None };
        (cluster, versions)
    }

    #[tokio::test]
    async fn repeated_approval_makes_one_conditional_write() {
        let (cluster, versions) = restored("new", describe("orders", &Ok(())));
        assert!(pending(&cluster).await.is_some());
        assert!(approve(&cluster).await.unwrap().approved);
        assert!(approve(&cluster).await.unwrap().approved);
        assert_eq!(pending(&cluster).await, None);
        let versions = versions.lock().unwrap();
        assert_eq!(versions.len(), 2);
        assert_eq!(versions[1]["metadata"]["resourceVersion"], "5");
    }

    #[tokio::test]
    async fn any_other_state_is_refused_without_a_write() {
        let moved = Err(Obstacle::OtherNamespace("east".to_owned()));
        for (claim, trouble, expected) in [
            ("old", describe("orders", &Ok(())), "on its original PVC"),
            ("new", describe("orders", &moved), "namespace east"),
            ("new", String::new(), "older than this command"),
        ] {
            let (cluster, versions) = restored(claim, trouble);
            let error = format!("{:#}", approve(&cluster).await.unwrap_err());
            assert!(error.contains(expected), "{error}");
            assert_eq!(versions.lock().unwrap().len(), 1);
        }
    }
}
