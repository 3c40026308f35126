//! `pilot first-size`: gives a set that was made without a size its first one. The rule is
//! [`bootstrap::first_size`]; here it is only carried out.

use super::stuck_pods;
use crate::cli::cluster::objects::{change, read, text};
use crate::cli::output::{Done, Reply, say};
use crate::machine::kube_client;
use anyhow::{Context, bail};
use bootstrap::cluster;
use bootstrap::database::{self, Profile};
use bootstrap::first_size::{FIRST_SIZE, FirstSize, RecordSeen, STOPPED_SIZE, SetSeen, first_size};
use clap::Args;
use policies::world::{Size, WANTED_SIZE};
use protocol::defaults::{self, Field, WouldChange};
use protocol::record::ClusterState;
use protocol::request::{OMITTED, PREFIX};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;
use steps::kubernetes::translate::noted;

/// Others write on a set that was just made, its controller first: so often it is read anew.
const TRIES: u32 = 20;
/// Before it is read anew.
const PAUSE: Duration = Duration::from_millis(250);

/// `pilot first-size`.
#[derive(Debug, Args)]
pub(in crate::cli) struct FirstSizeArgs {
    /// The StatefulSet's name.
    set: String,
    /// The number of members for a new cluster. A reinstalled cluster gets the number it had before.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=1000))]
    members: u32,
    /// Also set `spec.members` in the CassandraCluster resource of the same name.
    #[arg(long)]
    document: bool,
    /// The number of racks in that resource. The StatefulSet is the first rack and gets its share of the members.
    #[arg(long, value_name = "NUMBER", default_value_t = 1, requires = "document")]
    racks: usize,
    /// Then scale the StatefulSet to zero. The next run without this flag restores its replica count.
    #[arg(long)]
    stopped: bool,
    /// The StatefulSet's namespace.
    #[arg(short, long, env = "POD_NAMESPACE", value_name = "NAME")]
    namespace: String,
    /// A kubeconfig file. Default: the pod's ServiceAccount.
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
}

pub(in crate::cli) async fn run(args: FirstSizeArgs) -> Done {
    let client = kube_client::client(args.kubeconfig.as_deref()).await?;
    let (namespace, set) = (&args.namespace, &args.set);
    if !args.stopped {
        follow_stopped(&client, namespace, set, false).await?;
    }
    let given = give(&client, namespace, set, args.members, args.racks, args.document).await?;
    if args.stopped {
        follow_stopped(&client, namespace, set, true).await?;
    }
    if std::env::var_os(stuck_pods::VARIABLE).is_some() {
        stuck_pods::repair(&client, namespace, set).await;
    }
    Ok(Reply::text(format!("{given}\n")))
}

/// Scales to zero, or undoes that. If the chart rendered `replicas: 0` instead, Helm would conflict with the field's owner.
async fn follow_stopped(client: &kube::Client, namespace: &str, set: &str, stopped: bool) -> anyhow::Result<()> {
    let path = format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{set}");
    for _ in 0..TRIES {
        let Some(found) = read(client, &path).await? else { return Ok(()) };
        let Some((replicas, before)) = stop_or_start(&found, stopped) else { return Ok(()) };
        let patch =
            json!({ "metadata": { "annotations": { STOPPED_SIZE: before } }, "spec": { "replicas": replicas } });
        if change(client, &path, "first-size", &found, patch).await? {
            return say(&format!("scaled StatefulSet {set} to {replicas}, because stopped is {stopped}\n"));
        }
        tokio::time::sleep(PAUSE).await;
    }
    bail!("StatefulSet {set} changed {TRIES} times while it was being scaled: try again")
}

/// The new replica count and [`STOPPED_SIZE`], if they change. A stop by `kubectl scale` is not undone.
fn stop_or_start(set: &Value, stopped: bool) -> Option<(u64, Option<String>)> {
    let replicas = set["spec"]["replicas"].as_u64()?;
    let before = set["metadata"]["annotations"][STOPPED_SIZE].as_str().and_then(|size| size.parse().ok());
    match (stopped, replicas) {
        (true, 0) => None,
        (true, _) => Some((0, Some(replicas.to_string()))),
        (false, 0) => Some((before?, None)),
        (false, _) => before.map(|_| (replicas, None)),
    }
}

/// Gives the first size where none was given yet, and tells what was done.
///
/// # Errors
/// When the set is not there, the API refuses, or others write on the set all the time.
pub async fn give(
    client: &kube::Client,
    namespace: &str,
    set: &str,
    members: u32,
    racks: usize,
    by_document: bool,
) -> anyhow::Result<String> {
    let path = format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{set}");
    let record = format!("/api/v1/namespaces/{namespace}/configmaps/{}", bootstrap::names::record(set));
    for _ in 0..TRIES {
        let found = read(client, &path).await?;
        let found = found
            .with_context(|| format!("StatefulSet {set} does not exist in namespace {namespace}: create it first"))?;
        let record = read(client, &record).await?.as_ref().map(record_seen).transpose()?;
        if let Err(would_change) = check_defaults(&found, record.as_ref()) {
            // Not an error: a retry of the Job could run after the lines were added, and would then apply a stale `members`.
            return Ok(format!("StatefulSet {set} is left unchanged, because {would_change}"));
        }
        let seen = set_seen(set, &found)?;
        let first = first_size(&seen, record.as_ref(), members, racks);
        // A document that comes to a running cluster gets the size that there is by now.
        let size = match first {
            FirstSize::Give { members, .. } => members,
            FirstSize::Given(_) => {
                let members = record.iter().flat_map(|seen| seen.record.members.keys());
                let further = u32::try_from(members.filter(|pod| pod.set() != set).count()).unwrap_or(u32::MAX);
                wanted(&found, seen.replicas)?.saturating_add(further)
            }
        };
        if by_document && !give_document(client, database::of_stateful_set(&found), namespace, set, size).await? {
            tokio::time::sleep(PAUSE).await;
            continue;
        }
        let (size, why) = match first {
            FirstSize::Given(size) => {
                return Ok(format!(
                    "StatefulSet {set} already received its initial replica count ({size}) and is left unchanged"
                ));
            }
            FirstSize::Give { pods, why, .. } => (pods, why),
        };
        // Size and mark in one write, and only on what was read. The set gets it also where there is a document: members that return
        // have no majority before their pods are there, and nobody could follow it.
        let patch = json!({
            "metadata": { "annotations": { FIRST_SIZE: size.to_string(), WANTED_SIZE: null } },
            "spec": { "replicas": size },
        });
        if change(client, &path, "first-size", &found, patch).await? {
            return Ok(format!(
                "set the initial replica count of StatefulSet {set}, {} -> {size}: {why}",
                seen.replicas
            ));
        }
        tokio::time::sleep(PAUSE).await;
    }
    bail!("StatefulSet {set} changed {TRIES} times while its replica count was being set: try again")
}

/// Checks that no field that the StatefulSet's deployment omits would change the recorded cluster.
pub(in crate::cli) fn check_defaults(set: &Value, record: Option<&RecordSeen>) -> Result<(), WouldChange> {
    let omitted = set["metadata"]["annotations"][format!("{PREFIX}{OMITTED}")].as_str().unwrap_or_default();
    record.map_or(Ok(()), |seen| defaults::check(&Field::parse_list(omitted), &seen.record))
}

/// The size that is wanted of a set, which may be kept greater until members have left.
fn wanted(set: &Value, replicas: u32) -> anyhow::Result<u32> {
    let noted = noted(set)?;
    Ok(Size::wanted(noted, replicas))
}

/// Writes the size into the document, unless somebody has set one there. Tells whether one is there now.
async fn give_document(
    client: &kube::Client,
    profile: &Profile,
    namespace: &str,
    set: &str,
    size: u32,
) -> anyhow::Result<bool> {
    let path = format!("/apis/{}/namespaces/{namespace}/{}/{set}", cluster::API_VERSION, profile.plural);
    let found = read(client, &path).await?;
    let found = found
        .with_context(|| format!("{} {set} does not exist in namespace {namespace}: create it first", profile.kind))?;
    let there = !found["spec"]["members"].is_null();
    Ok(there || change(client, &path, "first-size", &found, json!({ "spec": { "members": size } })).await?)
}

fn set_seen(name: &str, object: &Value) -> anyhow::Result<SetSeen> {
    let count = |pointer: &str| object.pointer(pointer).and_then(Value::as_u64).and_then(|n| u32::try_from(n).ok());
    Ok(SetSeen {
        name: name.to_owned(),
        replicas: count("/spec/replicas").context("the StatefulSet has no spec.replicas")?,
        start: count("/spec/ordinals/start").unwrap_or(0),
        made: text(object, "/metadata/creationTimestamp")?,
        marked: object["metadata"]["annotations"][FIRST_SIZE].as_str().map(ToOwned::to_owned),
    })
}

pub(in crate::cli) fn record_seen(object: &Value) -> anyhow::Result<RecordSeen> {
    let record = ClusterState::decode(&text(object, "/data/record")?);
    Ok(RecordSeen {
        made: text(object, "/metadata/creationTimestamp")?,
        record: record.context("cannot parse the cluster state ConfigMap")?,
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]
mod tests {
    use super::*;
    use crate::answered::answered;
    use std::sync::{Arc, Mutex};

    /// After `kubectl apply` without hooks, a StatefulSet has no mark of its first size, and `members` may be stale.
    #[tokio::test]
    async fn held_cluster_without_a_first_size_is_not_scaled() {
        let client = answered(|path, sent| {
            assert!(sent.is_null(), "{path} was written: {sent}");
            let record = json!({
                "cluster": "k", "epoch": 1, "roster": [], "roster_revision": 1, "next_operation": 2,
                "members": { "s-0": { "claim": "claim-0", "identity": "host-0" } },
            });
            let annotations = json!({ "request.pilotmesh.io/omitted": "followMembers" });
            json!({
                "metadata": { "creationTimestamp": "2026-01-01T00:00:00Z", "annotations": annotations },
                "spec": { "replicas": 1 },
                "data": { "record": record.to_string() },
            })
        });
        let said = give(&client, "shop", "s", 3, 1, false).await.unwrap();
        assert!(said.contains("left unchanged") && said.contains("`followMembers: false`"), "{said}");
    }

    /// A set that got its size long ago, has another one by now, and gets this document: what is written.
    async fn written(document: Value) -> Vec<Value> {
        let written = Arc::new(Mutex::new(Vec::new()));
        let writes = written.clone();
        let client = answered(move |path, sent| {
            if !sent.is_null() {
                writes.lock().unwrap().push(sent["spec"].clone());
            }
            match path.rsplit('/').nth(1) {
                Some("statefulsets") => json!({
                    "metadata": { "creationTimestamp": "2026-01-01T00:00:00Z", "annotations": { FIRST_SIZE: "3" } },
                    "spec": { "replicas": 4 },
                }),
                Some(database::cassandra::PLURAL) => json!({ "metadata": {}, "spec": document }),
                _ => Value::Null,
            }
        });
        let said = give(&client, "shop", "orders", 3, 1, true).await.unwrap();
        assert!(said.contains("already received its initial replica count"), "{said}");
        written.lock().unwrap().clone()
    }

    #[tokio::test]
    async fn a_document_that_comes_to_a_running_cluster_gets_the_size_that_there_is() {
        assert_eq!(written(json!({})).await, [json!({ "members": 4 })]);
        assert_eq!(written(json!({ "members": 5 })).await, [] as [Value; 0], "somebody has set one");
    }

    #[test]
    fn only_the_charts_own_stop_is_undone() {
        let set = |replicas: u32, before: Option<&str>| json!({ "metadata": { "annotations": { STOPPED_SIZE: before } }, "spec": { "replicas": replicas } });
        assert_eq!(stop_or_start(&set(5, None), true), Some((0, Some("5".to_owned()))));
        assert_eq!(stop_or_start(&set(0, Some("5")), true), None);
        assert_eq!(stop_or_start(&set(0, Some("5")), false), Some((5, None)));
        assert_eq!(stop_or_start(&set(6, Some("5")), false), Some((6, None)));
        assert_eq!(stop_or_start(&set(0, None), false), None);
    }

    #[test]
    fn a_set_that_is_kept_greater_until_members_have_left_is_wanted_as_small_as_they_ask() {
        let kept = json!({ "metadata": { "annotations": { WANTED_SIZE: "3 of 6" } } });
        let sizes = [wanted(&kept, 6), wanted(&kept, 5), wanted(&json!({}), 6)];
        assert_eq!(sizes.map(Result::unwrap), [3, 5, 6]);
    }
}
