//! `pilot expand`: gives a StatefulSet a new volume size, which the coordinator then applies to the PVCs.
//!
//! The claim template is immutable, so the StatefulSet is deleted without its pods and created again. This runs with the user's
//! credentials, because a permission to create StatefulSets cannot be limited to one. The new manifest is first saved in a
//! ConfigMap, from which a second run finishes an interrupted one.

mod stale_jobs;

use super::cluster::objects::{self, items, name_of};
use super::cluster::{KubeArgs, agent, flag, owns, request};
use super::operands::{cluster_name, missing};
use super::output::report::Report;
use super::output::text::quiet;
use super::output::{Done, Output};
use anyhow::{Context, anyhow, bail, ensure};
use bootstrap::cluster::Quantity;
use bootstrap::owned::racks::RACK_OF;
use clap::Args;
use clap::error::ErrorKind;
use policies::world::ExpansionStage;
use protocol::request::{PREFIX, STORAGE_SIZE};
use serde_json::{Value, json};
use std::time::Duration;
use steps::kubernetes::translate::{RETIRED, bytes, expansion};

const SIZE: &str = "/spec/resources/requests/storage";
const SAVED: &str = "statefulset.json";
const ATTEMPTS: u32 = 10;

/// Arguments of `pilot expand`.
#[derive(Debug, Args)]
#[command(override_usage = "pilot expand [OPTIONS] [CLUSTER] <SIZE>")]
#[command(after_help = "\
No pod restarts. Afterwards, set the same size in your manifests. If the command is interrupted, run it again before
anything else applies them.")]
pub(super) struct ExpandArgs {
    /// The cluster, or the StatefulSet of a pool that has its own storage. Default: the only cluster in the namespace.
    cluster: Option<String>,
    /// The new size of each data volume, such as 200Gi.
    size: Option<String>,
    /// For a rollback: set the claim template even if the PVCs are larger, which they then stay. A missing StatefulSet is no error.
    #[arg(long, env = "PILOT_EXPAND_ROLLBACK")]
    rollback: bool,
    #[command(flatten)]
    kube: KubeArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

impl ExpandArgs {
    /// The StatefulSet, if it is named, and the size. A single operand that starts with a digit is the size.
    pub(super) fn operands(&self) -> Result<(Option<String>, Quantity), clap::Error> {
        let (set, amount) = match (self.cluster.as_deref(), self.size.as_deref()) {
            (set, Some(amount)) => (set, amount),
            (Some(only), None) if only.starts_with(|first: char| first.is_ascii_digit()) => (None, only),
            (_, None) => return Err(missing("<SIZE>")),
        };
        let invalid = |operand: &str, text: &str, error: anyhow::Error| {
            let message = format!("invalid value '{}' for '{operand}': {error}", quiet(text));
            clap::Error::raw(ErrorKind::ValueValidation, message)
        };
        let set = set.map(|text| name(text).map_err(|error| invalid("<CLUSTER>", text, error))).transpose()?;
        Ok((set, size(amount).map_err(|error| invalid("<SIZE>", amount, error))?))
    }
}

fn name(text: &str) -> anyhow::Result<String> {
    let is_valid = !text.is_empty() && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    ensure!(is_valid, "{text:?} is not a name: use lowercase letters, digits and `-`");
    Ok(text.to_owned())
}

fn size(text: &str) -> anyhow::Result<Quantity> {
    let size = Quantity::parse(text).filter(|size| (1 << 20..1 << 60).contains(&size.units()));
    size.context("write a size with its unit, such as 200Gi")
}

/// The StatefulSet that is being replaced.
struct Target {
    client: kube::Client,
    namespace: String,
    name: String,
    is_rollback: bool,
}

pub(super) async fn run(args: ExpandArgs) -> Done {
    let (set, size) = args.operands()?;
    let set = cluster_name(&args.kube, set).await?;
    let (client, namespace) = args.kube.client().await?;
    let target = Target { client, namespace: name(&namespace)?, name: set, is_rollback: args.rollback };
    let name = &target.name;
    target.resize(&size).await?;
    stale_jobs::delete(&target.client, &target.namespace).await?;
    if let Err(why) = target.adopt_racks().await {
        eprintln!("the StatefulSets of other racks or pools, if any, are left for the coordinator to adopt: {why:#}");
    }
    let text = format!(
        "StatefulSet {name} has the volume size {size}. The coordinator expands the PVCs: watch `kubectl get pvc`, and \
         `pilot why` if they do not grow\n"
    );
    Report::default().with("statefulSet", name).with("size", size.to_string()).reply(args.output, &text)
}

impl Target {
    fn sets(&self) -> String {
        format!("/apis/apps/v1/namespaces/{}/statefulsets", self.namespace)
    }

    fn set(&self) -> String {
        format!("{}/{}", self.sets(), self.name)
    }

    fn config_maps(&self) -> String {
        format!("/api/v1/namespaces/{}/configmaps", self.namespace)
    }

    /// Succeeds only once the size has been read back: any concurrent write, even of the status, prevents the deletion.
    async fn resize(&self, size: &Quantity) -> anyhow::Result<()> {
        self.finish().await?;
        let (name, mut attempts) = (&self.name, 0);
        loop {
            let set = objects::read(&self.client, &self.set()).await?;
            if set.is_none() && self.is_rollback {
                return Ok(());
            }
            let set = set.with_context(|| format!("namespace {} has no StatefulSet {name}", self.namespace))?;
            let Some(resized) = self.resized(&set, size).await? else { return Ok(()) };
            if attempts == ATTEMPTS {
                bail!(
                    "StatefulSet {name} was not resized, because something else keeps changing it: suspend any GitOps \
                     sync, and run this command again"
                );
            }
            self.replace(&set, &resized).await?;
            tokio::time::sleep(Duration::from_millis(200) * attempts).await;
            attempts += 1;
        }
    }

    /// Becomes the owner of the additional StatefulSets again. On OpenShift the coordinator lacks the permission for that.
    async fn adopt_racks(&self) -> anyhow::Result<()> {
        let sets = objects::list(&self.client, &self.sets()).await?;
        let Some(first) = sets.iter().find(|set| name_of(set) == self.name) else { return Ok(()) };
        let owner = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "name": self.name, "uid": first["metadata"]["uid"] });
        for set in sets.iter().filter(|set| name_of(set) != self.name) {
            let metadata = &set["metadata"];
            if metadata["labels"][RACK_OF] == self.name && items(&metadata["ownerReferences"]).next().is_none() {
                let patch = json!({ "metadata": { "ownerReferences": [owner] } });
                request::merge(&self.client, &format!("{}/{}", self.sets(), name_of(set)), &patch).await?;
            }
        }
        Ok(())
    }

    /// The manifest with the new size, or `None` if it has that size already.
    async fn resized(&self, set: &Value, size: &Quantity) -> anyhow::Result<Option<Value>> {
        let name = &self.name;
        let pilot = agent(&set["spec"]["template"]).with_context(|| format!("StatefulSet {name} has no pilots"))?;
        let template = flag(pilot, "--claim-template", "PILOT_CLAIM_TEMPLATE").unwrap_or("data");
        let mut resized = set.clone();
        let mut templates = resized["spec"]["volumeClaimTemplates"].as_array_mut().into_iter().flatten();
        let slot = templates.find(|claim| name_of(claim) == template).and_then(|claim| claim.pointer_mut(SIZE));
        let slot = slot.with_context(|| format!("StatefulSet {name} has no volume claim template `{template}`"))?;
        let (old, new) = (bytes(slot).map_or(0, u128::from), size.units());
        if old == new {
            return Ok(None);
        }
        *slot = json!(size.as_str());

        // A lower size only withdraws an expansion that has not happened.
        if new < old && !self.is_rollback {
            let claims =
                objects::list(&self.client, &format!("/api/v1/namespaces/{}/persistentvolumeclaims", self.namespace))
                    .await?;
            let in_use = |claim: &&Value| {
                claim["metadata"]["annotations"][RETIRED] != "true"
                    && name_of(claim).strip_prefix(&format!("{template}-")).is_some_and(|pod| owns(set, pod))
            };
            let smallest =
                claims.iter().filter(in_use).filter_map(|claim| claim.pointer(SIZE)).min_by_key(|size| bytes(size));
            if let Some(smallest) = smallest.filter(|size| bytes(size).map(u128::from) > Some(new)) {
                // The coordinator lowers a request that the storage driver has refused.
                let is_refused = |claim: &&Value| expansion(claim).stage == ExpansionStage::Infeasible;
                let refused = claims.iter().filter(in_use).filter(is_refused);
                let capacities = refused.map(|claim| &claim["status"]["capacity"]["storage"]);
                let Some(capacity) = capacities.max_by_key(|capacity| bytes(capacity)) else {
                    bail!("the PVCs of {name} already request {smallest}, and Kubernetes cannot shrink them to {size}");
                };
                ensure!(
                    bytes(capacity).map(u128::from) < Some(new),
                    "Kubernetes cannot take all of the refused expansion of {name} back: choose a size above {capacity}"
                );
            }
        }
        if let Some(metadata) = resized["metadata"].as_object_mut() {
            metadata.retain(|field, _| {
                !["uid", "resourceVersion", "generation", "creationTimestamp"].contains(&field.as_str())
            });
        }
        resized["metadata"]["annotations"][format!("{PREFIX}{STORAGE_SIZE}")] = json!(size.as_str());
        Ok(Some(resized))
    }

    async fn replace(&self, old: &Value, new: &Value) -> anyhow::Result<()> {
        // The API server reports a taken name last, after permissions, validation and admission.
        let allowed = self.create(&format!("{}?dryRun=All", self.sets()), new).await;
        allowed.context("nothing was changed, because the StatefulSet could not be recreated")?;
        let saved = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": format!("{}-expand", self.name) }, "data": { SAVED: new.to_string() } });
        if !self.create(&self.config_maps(), &saved).await? {
            bail!("another `pilot expand` is changing {}: try again", self.name);
        }
        eprintln!("recreating StatefulSet {}; its pods keep running", self.name);
        let read = json!({ "uid": old["metadata"]["uid"], "resourceVersion": old["metadata"]["resourceVersion"] });
        let deleted = objects::delete(
            &self.client,
            &self.set(),
            &json!({ "propagationPolicy": "Orphan", "preconditions": read }),
        )
        .await;
        let finished = match deleted {
            Ok(()) => self.finish().await,
            Err(error) => Err(error),
        };
        finished.map_err(|why| anyhow!("{why:#}. Run this command again to finish"))
    }

    /// Creates the StatefulSet from the saved manifest, if there is one, and then removes that.
    async fn finish(&self) -> anyhow::Result<()> {
        let path = format!("{}/{}-expand", self.config_maps(), self.name);
        let Some(saved) = objects::read(&self.client, &path).await? else { return Ok(()) };
        let manifest = serde_json::from_str::<Value>(saved["data"][SAVED].as_str().unwrap_or_default()).ok();
        let manifest = manifest
            .filter(|manifest| name_of(manifest) == self.name)
            .with_context(|| format!("ConfigMap {}-expand was not written by this command: rename it", self.name))?;
        self.await_deletion().await?;
        let managers = &manifest["metadata"]["managedFields"];
        if self.create(&self.sets(), &manifest).await? && items(managers).next().is_some() {
            // The creator owns every field, so the next server-side apply would conflict with it.
            request::merge(&self.client, &self.set(), &json!({ "metadata": { "managedFields": managers } })).await?;
        }
        objects::delete(&self.client, &path, &json!({})).await
    }

    async fn await_deletion(&self) -> anyhow::Result<()> {
        for _ in 0..600 {
            let set = objects::read(&self.client, &self.set()).await?;
            if set.is_none_or(|set| set["metadata"]["deletionTimestamp"].is_null()) {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        bail!("StatefulSet {} is still being deleted: check its finalizers", self.name)
    }

    /// Returns false if the name is taken.
    async fn create(&self, path: &str, object: &Value) -> anyhow::Result<bool> {
        let request =
            http::Request::post(path).header("content-type", "application/json").body(object.to_string().into_bytes());
        match self.client.request::<Value>(request?).await {
            Ok(_) => Ok(true),
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(false),
            Err(kube::Error::Api(status)) => Err(anyhow!(status.message)),
            Err(error) => Err(anyhow!("POST {path}: {error}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answered::answered;
    use std::sync::{Arc, Mutex};

    /// Resizes from 1Gi to 2Gi while the first deletions conflict. Returns the result and the StatefulSet's final size.
    async fn resize_with_conflicts(conflicts: u32) -> (Result<(), String>, Value) {
        let claim =
            json!({ "metadata": { "name": "data" }, "spec": { "resources": { "requests": { "storage": "1Gi" } } } });
        let pod = json!({ "spec": { "containers": [{ "args": ["agent", "--set=orders"] }] } });
        let set =
            json!({ "metadata": { "name": "orders" }, "spec": { "template": pod, "volumeClaimTemplates": [claim] } });
        let state = Arc::new(Mutex::new((set, Value::Null, conflicts)));
        let shared = Arc::clone(&state);
        let client = answered(move |path, body| {
            let (set, saved, conflicts) = &mut *shared.lock().unwrap();
            let conflict = json!({ "kind": "Status", "status": "Failure", "code": 409 });
            let object = if path.contains("/statefulsets") { set } else { saved };
            match path.rsplit('/').next().unwrap() {
                _ if body.is_null() => object.clone(),
                "orders" if *conflicts > 0 => {
                    *conflicts -= 1;
                    conflict
                }
                "orders" | "orders-expand" => object.take(),
                _ if object.is_null() => {
                    *object = body;
                    object.clone()
                }
                _ => conflict,
            }
        });
        let target = Target { client, namespace: "shop".to_owned(), name: "orders".to_owned(), is_rollback: false };
        let result = target.resize(&size("2Gi").unwrap()).await.map_err(|error| format!("{error:#}"));
        let (set, saved, _) = state.lock().unwrap().clone();
        assert_eq!(saved, Value::Null, "the ConfigMap was left behind");
        (result, set["spec"]["volumeClaimTemplates"][0].pointer(SIZE).unwrap().clone())
    }

    #[tokio::test(start_paused = true)]
    async fn a_conflicting_deletion_is_retried() {
        for conflicts in [0, 1, ATTEMPTS - 1] {
            assert_eq!(resize_with_conflicts(conflicts).await, (Ok(()), json!("2Gi")), "{conflicts} conflicts");
        }
    }

    #[tokio::test]
    async fn only_a_rollback_lowers_the_size_of_expanded_volumes() {
        let claim = |name: &str| json!({ "metadata": { "name": name }, "spec": { "resources": { "requests": { "storage": "2Gi" } } } });
        let pod = json!({ "spec": { "containers": [{ "args": ["agent", "--set=orders"] }] } });
        let set = json!({ "metadata": { "name": "orders" }, "spec": { "template": pod, "volumeClaimTemplates": [claim("data")] } });
        for is_rollback in [false, true] {
            let client = answered(move |_, _| json!({ "items": [claim("data-orders-0")] }));
            let target = Target { client, namespace: "shop".to_owned(), name: "orders".to_owned(), is_rollback };
            match target.resized(&set, &size("1Gi").unwrap()).await {
                Ok(set) => assert!(
                    is_rollback && set.unwrap()["spec"]["volumeClaimTemplates"][0].pointer(SIZE).unwrap() == "1Gi"
                ),
                Err(error) => assert!(!is_rollback && format!("{error:#}").contains("cannot shrink"), "{error:#}"),
            }
        }
    }

    #[tokio::test]
    async fn refused_size_can_be_lowered_to_more_than_the_capacity() {
        let claim = |name: &str| {
            json!({
                "metadata": { "name": name },
                "spec": { "resources": { "requests": { "storage": "4Gi" } } },
                "status": {
                    "capacity": { "storage": "1Gi" },
                    "allocatedResourceStatuses": { "storage": "ControllerResizeInfeasible" },
                },
            })
        };
        let pod = json!({ "spec": { "containers": [{ "args": ["agent", "--set=orders"] }] } });
        let set = json!({ "metadata": { "name": "orders" }, "spec": { "template": pod, "volumeClaimTemplates": [claim("data")] } });
        let client = answered(move |_, _| json!({ "items": [claim("data-orders-0")] }));
        let target = Target { client, namespace: "shop".to_owned(), name: "orders".to_owned(), is_rollback: false };
        assert!(target.resized(&set, &size("2Gi").unwrap()).await.unwrap().is_some());
        let error = target.resized(&set, &size("1Gi").unwrap()).await.unwrap_err();
        assert!(error.to_string().contains("a size above"), "{error:#}");
    }

    #[tokio::test(start_paused = true)]
    async fn constant_conflicts_are_an_error() {
        let (result, size) = resize_with_conflicts(ATTEMPTS).await;
        assert!(result.unwrap_err().contains("was not resized"));
        assert_eq!(size, "1Gi");
    }

    #[tokio::test]
    async fn only_orphaned_racks_of_this_cluster_get_their_owner_back() {
        let rack = |name: &str, of: &str, owners: Value| json!({ "metadata": { "name": name, "labels": { RACK_OF: of }, "ownerReferences": owners } });
        let sets = json!({ "items": [
            { "metadata": { "name": "orders", "uid": "new" } },
            rack("orders-b", "orders", Value::Null),
            rack("orders-c", "orders", json!([{ "uid": "new" }])),
            rack("other-b", "other", Value::Null),
        ] });
        let patches = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&patches);
        let client = answered(move |path, body| {
            if let Some(owner) = body.pointer("/metadata/ownerReferences/0/uid") {
                seen.lock().unwrap().push(json!([path.rsplit('/').next(), owner]));
            }
            sets.clone()
        });
        Target { client, namespace: "shop".to_owned(), name: "orders".to_owned(), is_rollback: false }
            .adopt_racks()
            .await
            .unwrap();
        assert_eq!(*patches.lock().unwrap(), [json!(["orders-b", "new"])]);
    }
}
