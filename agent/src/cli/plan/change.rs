//! Makes the user's change in the snapshot.

use crate::cli::cluster::Cluster;
use crate::cli::cluster::objects::{self, items, name_of};
use crate::cli::deploy::render;
use crate::forecast::Snapshot;
use anyhow::{Context, anyhow, bail};
use bootstrap::inject::INJECTED;
use bootstrap::pod::{POLICY, RESTARTED};
use bootstrap::values::ChartValues;
use bootstrap::{database, manifest, owned};
use policies::policy::Policy;
use policies::world::Kept;
use policies::world::declared_size::MEMBERS;
use protocol::request::{DEFAULTS, OMITTED, PREFIX, STORAGE_SIZE};
use serde_json::{Value, json};
use steps::kubernetes::call::Call;
use steps::kubernetes::translate::{self, LAST_APPLIED};

impl Snapshot {
    /// As `kubectl scale`.
    pub(super) fn scale(&mut self, members: u32) -> anyhow::Result<()> {
        let name = self.names.set.clone();
        match &mut self.world.document {
            Some(document) if members > 0 && !document.pools.is_null() => Err(anyhow!(
                "each pool of {name} has its own size: change it in the cluster resource, and pass that with --file"
            )),
            Some(document) if members > 0 => {
                document.size = Some(members);
                Ok(())
            }
            None if members > 0 && self.world.set.requests.contains_key(MEMBERS) => {
                let annotations = json!({ format!("{PREFIX}{MEMBERS}"): members.to_string() });
                Ok(self.patch_set(&name, &json!({ "metadata": { "annotations": annotations } }))?)
            }
            Some(_) | None => Ok(self.patch_set(&name, &json!({ "spec": { "replicas": members } }))?),
        }
    }

    /// As `kubectl rollout restart`.
    pub(super) fn restart(&mut self) -> anyhow::Result<()> {
        let patch = json!({ "spec": { "template": { "metadata": { "annotations": { RESTARTED: self.next_id() } } } } });
        Ok(self.patch_set(&self.names.set.clone(), &patch)?)
    }

    /// As a deployment of this file. Returns the policy in it.
    pub(super) async fn apply_file(
        &mut self,
        cluster: &Cluster,
        text: &str,
        source: &str,
    ) -> anyhow::Result<Option<Policy>> {
        let objects = self.manifests(cluster, text, source)?;
        let find =
            |kind: &str, name: &str| objects.iter().find(|object| object["kind"] == kind && name_of(object) == name);
        let set = find("StatefulSet", &cluster.name).with_context(|| {
            let found: Vec<&str> =
                objects.iter().filter(|object| object["kind"] == "StatefulSet").map(name_of).collect();
            format!("{source} describes {}, not {}: pass the file of this cluster", found.join(", "), cluster.name)
        })?;
        if crate::cli::cluster::agent(&set["spec"]["template"]).is_none() {
            bail!("the StatefulSet in {source} has no pilot: pass the output of `pilot inject`");
        }
        self.apply_set(cluster, set).await?;
        let resource = self.kept.and_then(|kept| match kept {
            Kept::Object => find(database::of_stateful_set(set).kind, &cluster.name),
            Kept::ConfigMap => find("ConfigMap", &self.names.document()),
        });
        if let Some((kept, mut resource)) = self.kept.zip(resource.cloned()) {
            json_patch::merge(&mut resource, &json!({ "metadata": { "uid": self.next_id(), "resourceVersion": "1" } }));
            self.take(&Call::GetDocument(kept), Some(resource))?;
        }
        let volume = items(&set["spec"]["template"]["spec"]["volumes"]).find(|volume| volume["name"] == POLICY);
        let policy = volume.and_then(|volume| {
            find("ConfigMap", volume["configMap"]["name"].as_str()?)?["data"]["policy.yaml"].as_str()
        });
        let Some(policy) = policy else { return Ok(None) };
        Ok(Some(Policy::parse(policy, &format!("the policy in {source}"))?))
    }

    /// The objects in a manifest, or those that Helm values or a cluster resource describe.
    fn manifests(&self, cluster: &Cluster, text: &str, source: &str) -> anyhow::Result<Vec<Value>> {
        let rendered = match ChartValues::read(text, source) {
            Some(values) => {
                if self.set(&cluster.name)?["metadata"]["annotations"].get(INJECTED).is_some() {
                    bail!(
                        "{} has a StatefulSet of your own: pass the output of `pilot inject --values {source}`",
                        cluster.name
                    );
                }
                let values = values.check_release(&cluster.name, &cluster.namespace)?;
                if values.is_adopted() {
                    bail!("only the chart renders `adopted`: pass the output of `helm template` instead of {source}");
                }
                render::manifests(&values.loaded, self.kept.or(values.document()), false)?
            }
            None => {
                let objects = parse(text, source)?;
                if objects.iter().any(|object| object["kind"] == "StatefulSet") {
                    return Ok(objects);
                }
                render::manifests(&render::load_resource(text, source)?, self.kept, false)?
            }
        };
        Ok(rendered.iter().map(|object| json!(object)).collect())
    }

    async fn apply_set(&mut self, cluster: &Cluster, wanted: &Value) -> anyhow::Result<()> {
        let live = self.set(&cluster.name)?.clone();
        let mut set = live.clone();
        set["spec"] = merged_spec(&live, wanted);
        // Only the API server knows the defaults and admission webhooks that decide whether the template differs.
        set["metadata"]["resourceVersion"] = Value::Null;
        let path = cluster.set_path();
        json_patch::merge(&mut set, &json!({ "apiVersion": "apps/v1", "kind": "StatefulSet" }));
        let checked = objects::dry_run_update(&cluster.client, &path, &set).await;
        set = live.clone();
        set["spec"] =
            checked.with_context(|| format!("the dry run of StatefulSet {} failed", cluster.name))?["spec"].take();
        // By these a deployment declares the size, and which defaults it selects.
        for request in [MEMBERS, DEFAULTS, OMITTED] {
            let key = format!("{PREFIX}{request}");
            let value = &wanted["metadata"]["annotations"][&key];
            json_patch::merge(&mut set, &json!({ "metadata": { "annotations": { &key: value } } }));
        }

        let size = |set: &Value| {
            let claim = items(&set["spec"]["volumeClaimTemplates"])
                .find(|claim| name_of(claim) == self.names.claim_template)?;
            translate::bytes(&claim["spec"]["resources"]["requests"]["storage"])
        };
        if let Some(bytes) = size(wanted).filter(|bytes| Some(*bytes) != size(&live)) {
            set["metadata"]["annotations"][format!("{PREFIX}{STORAGE_SIZE}")] = json!(bytes.to_string());
            self.notes
                .push("the volume size changes, which needs Helm or `pilot expand`; volumes never shrink".to_owned());
        }
        if let Some(image) = database_image(&set).filter(|image| Some(*image) != database_image(&live)) {
            self.version = version_in(image);
            self.notes.push(match &self.version {
                Some(version) => format!("image {image} is assumed to hold version {version}"),
                None => {
                    format!("the tag of image {image} is not a full version, so the version rules were not checked")
                }
            });
        }
        Ok(self.put_set(set)?)
    }
}

fn parse(text: &str, source: &str) -> anyhow::Result<Vec<Value>> {
    let documents = manifest::read::objects(text, source)?;
    Ok(documents.into_iter().filter_map(|document| Some(json!(document.object?))).collect())
}

/// The spec after applying `wanted`. Without kubectl's record of the last manifest, the pod template is replaced.
fn merged_spec(live: &Value, wanted: &Value) -> Value {
    let applied = live["metadata"]["annotations"][LAST_APPLIED]
        .as_str()
        .and_then(|text| serde_json::from_str::<Value>(text).ok());
    let mut spec =
        owned::merge(applied.as_ref().map_or(&Value::Null, |set| &set["spec"]), &wanted["spec"], &live["spec"]);
    if applied.is_none() {
        spec["template"] = wanted["spec"]["template"].clone();
    }
    let restarted = |spec: &Value| spec["template"]["metadata"]["annotations"].get(RESTARTED).cloned();
    if let Some(at) = restarted(&spec).or_else(|| restarted(&live["spec"])) {
        json_patch::merge(&mut spec, &json!({ "template": { "metadata": { "annotations": { RESTARTED: at } } } }));
    }
    spec["volumeClaimTemplates"] = live["spec"]["volumeClaimTemplates"].clone();
    spec
}

fn database_image(set: &Value) -> Option<&str> {
    let launches =
        |container: &&Value| items(&container["command"]).chain(items(&container["args"])).any(|word| word == "launch");
    items(&set["spec"]["template"]["spec"]["containers"]).find(launches)?["image"].as_str()
}

/// The version in a tag such as `5.0.9-jammy` or `v3.6.16`. A fourth number, as in `8.4.13.1`, counts the builds of one release.
fn version_in(image: &str) -> Option<String> {
    let (_, tag) = image.split('@').next()?.rsplit_once(':')?;
    let version = tag.strip_prefix('v').unwrap_or(tag).split('-').next()?;
    let numbers: Vec<u32> = version.split('.').map(|number| number.parse().ok()).collect::<Option<_>>()?;
    let ([major, minor, patch] | [major, minor, patch, _]) = numbers[..] else { return None };
    Some(format!("{major}.{minor}.{patch}"))
}
