//! A cluster with a StatefulSet for each rack.

use crate::cluster::kubectl;
use super::helm::{self, VALUES};
use super::manifest::small;
use super::story::{Outcome, PATIENCE, Story, Told, answered, must, uid};
use super::watch::{SET, Seen, node_of};
use bootstrap::pod::ZONE;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Instant;

/// How the page adds a rack, and gives one up.
const ADD: &str = r#"kubectl -n shop patch cassandracluster orders --type=json -p '[{"op":"add"#;
const REMOVE: &str = r#"kubectl -n shop patch cassandracluster orders --type=json -p '[{"op":"remove"#;

/// What these stories need.
pub(crate) fn needs() -> Result<(), String> {
    let without = kubectl(&["get", "nodes", "-l", &format!("!{ZONE}"), "-o", "name"], None)?;
    must(without.trim().is_empty(), format!("needs nodes with the label {ZONE}"))?;
    helm::needs()
}

impl Story {
    /// The zone of the rack `a`, `b` or `c`: one of its own as far as there are so many.
    fn zone_of(&self, rack: &str) -> Result<String, String> {
        let zones: BTreeSet<String> = self.zones()?.into_values().collect();
        let zone = ["a", "b", "c"].into_iter().zip(zones.iter().cycle()).find(|(name, _)| *name == rack);
        zone.map(|(_, zone)| zone.clone()).ok_or(format!("there is no zone for the rack {rack}"))
    }

    fn racks(&self, names: &[&str]) -> Result<Value, String> {
        names.iter().map(|name| Ok(json!({ "name": name, "zone": self.zone_of(name)? }))).collect()
    }

    /// Waits until just these pods, named without the cluster, are members; each in its rack and zone. Tells the fewest there were.
    async fn placed(&self, pods: &[&str]) -> Result<usize, String> {
        let named = |pod: &str| format!("{SET}-{pod}");
        let mut fewest = usize::MAX;
        let there = |seen: &Seen| {
            fewest = fewest.min(seen.mesh.record.as_ref().map_or(usize::MAX, |record| record.members.len()));
            seen.mesh.is_settled(pods.len())
                && pods.iter().all(|pod| seen.mesh.pods.iter().any(|up| up.name == named(pod)))
        };
        let (seen, zones) =
            (self.watcher.until(&format!("the members {pods:?}"), PATIENCE, there).await?, self.zones()?);
        for pod in pods {
            let (rack, pod) = (pod.split_once('-').map_or("a", |(rack, _)| rack), named(pod));
            let found = (self.rack_of(&pod)?, node_of(&seen, &pod).and_then(|node| zones.get(&node).cloned()));
            must(
                found == (rack.to_owned(), Some(self.zone_of(rack)?)),
                format!("rack and zone of {pod} are {found:?}"),
            )?;
        }
        self.nodetool_shows(pods.len())?;
        Ok(fewest)
    }

    /// By the chart. What `pilot render` makes of the same words the API takes as well.
    pub(crate) async fn form_in_racks(&mut self) -> Outcome {
        self.bring_kinds()?;
        let mut values = small(&self.images, 3);
        values["racks"] = self.racks(&["a", "b"])?;
        values["grace"] = json!("60s");
        values["authentication"] = helm::authentication();
        self.put_passwords()?;
        let document = json!({ "apiVersion": "pilotmesh.io/v1alpha1", "kind": "CassandraCluster", "metadata": { "name": SET }, "spec": values });
        self.desk.put("docs/examples/orders-cluster.yaml", &document.to_string())?;
        self.types(
            "pilot render --document -f docs/examples/orders-cluster.yaml ",
            &[(" apply", " apply --dry-run=server")],
        )?;
        values["document"] = json!(true);
        values["database"] = json!("cassandra");
        self.desk.put(VALUES, &values.to_string())?;
        let begun = Instant::now();
        self.types("helm install orders bootstrap/chart -n shop -f ", &[])?;
        self.formed("helm install with two racks", begun).await?;
        self.placed(&["0", "1", "b-0"]).await?;
        self.objects_tell().await?;
        let shown = self.types("kubectl -n shop get statefulsets ", &[])?;
        must(shown.lines().count() == 3, format!("the sets are {shown}"))?;
        Ok(Told::Shown)
    }

    /// None of it changes anything.
    pub(crate) async fn racks_refused(&mut self) -> Outcome {
        let before = self.watcher.now();
        let change = |spec: Value| {
            self.cluster.kubectl(&[
                "patch",
                "cassandracluster",
                SET,
                "--type=merge",
                "-p",
                &json!({ "spec": spec }).to_string(),
            ])
        };
        for (spec, told) in [
            (json!({ "racks": self.racks(&["b", "a"])? }), "the first rack cannot be renamed"),
            (json!({ "racks": null }), "the first rack cannot be renamed"),
            (json!({ "racks": self.racks(&["a", "b", "b"])? }), "rack names must be unique"),
            (json!({ "rack": "a" }), "racks cannot be combined with"),
        ] {
            let said = change(spec.clone()).err().ok_or(format!("{spec} is admitted"))?;
            must(said.contains(told), format!("{spec}: {said}"))?;
        }
        let (name, labels) = (format!("{SET}-c"), json!({ "app": "another" }));
        let template =
            json!({ "metadata": { "labels": labels }, "spec": { "containers": [{ "name": "c", "image": "c" }] } });
        let spec = json!({ "replicas": 0, "selector": { "matchLabels": labels }, "template": template });
        self.cluster.apply(
            &json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": { "name": name }, "spec": spec }),
        )?;
        change(json!({ "racks": self.racks(&["a", "b", "c"])? }))?;
        let refused = || {
            self.cluster.kubectl(&[
                "get",
                "cassandracluster",
                SET,
                "-o",
                "jsonpath={..conditions[?(@.type=='RacksRefused')].message}",
            ])
        };
        let said = answered(async || {
            Ok(Some(refused()?)
                .filter(|said| said.contains("does not belong to this cluster"))
                .ok_or("it is not refused".into()))
        })
        .await?;
        let generation =
            self.cluster.kubectl(&["get", "statefulset", &name, "-o", "jsonpath={.metadata.generation}"])?;
        must(generation.trim() == "1", "somebody else's set was changed")?;
        change(json!({ "racks": self.racks(&["a", "b"])? }))?;
        answered(async || Ok(must(refused()?.trim().is_empty(), "it is still refused"))).await?;
        self.cluster.kubectl(&["delete", "statefulset", &name])?;
        self.unchanged(&before, &self.watcher.now())?;
        self.evidence.fact("a rack whose set would be somebody else's", said, true);
        Ok(Told::Shown)
    }

    /// After this was typed these are the members. They were never fewer, and who stays was not restarted.
    async fn reshaped(&mut self, typed: &str, instead: &[(&str, &str)], step: &str, pods: &[&str]) -> Outcome {
        let (before, begun) = (self.watcher.now(), Instant::now());
        self.types(typed, instead)?;
        let fewest = self.placed(pods).await?;
        must(fewest >= before.pods.len(), format!("there were {fewest} members meanwhile"))?;
        self.unchanged(&before, &self.watcher.now())?;
        self.evidence.step(
            step,
            begun.elapsed(),
            None,
            format!("members {}; never fewer than {fewest}", pods.join(", ")),
        );
        Ok(Told::Shown)
    }

    pub(crate) async fn add_rack(&mut self) -> Outcome {
        let zone = self.zone_of("c")?;
        self.reshaped(ADD, &[("eu-west-1c", &zone)], "a third rack in the document", &["0", "b-0", "c-0"]).await?;
        self.objects_tell().await?;
        Ok(Told::Shown)
    }

    /// With the third rack written into the values, as the page says; the file stays as it is for the next release.
    pub(crate) fn upgrade_with_third_rack(&self) -> Result<(), String> {
        let with = format!("--set-json 'racks={}' --set ", self.racks(&["a", "b", "c"])?);
        self.types(helm::UPGRADE, &[("--set ", &with)]).map(drop)
    }

    pub(crate) async fn give_up_rack(&mut self) -> Outcome {
        self.reshaped(REMOVE, &[], "the third rack taken out of the document", &["0", "1", "b-0"]).await
    }

    pub(crate) async fn grow_racks(&mut self) -> Outcome {
        self.reshaped(
            "kubectl -n shop scale cassandracluster ",
            &[],
            "the document asks for 4",
            &["0", "1", "b-0", "b-1"],
        )
        .await
    }

    pub(crate) async fn delete_rack(&mut self) -> Outcome {
        let (before, begun, pod) = (self.watcher.now(), Instant::now(), format!("{SET}-c-0"));
        self.cluster.kubectl(&["delete", "statefulset", &format!("{SET}-c"), "--wait=false"])?;
        let back = |seen: &Seen| uid(seen, &pod) != uid(&before, &pod) && seen.mesh.is_settled(3);
        let seen = self.watcher.until("its member back", PATIENCE, back).await?;
        self.same_members(&before, &seen)?;
        self.unchanged_but(&before, &seen, &pod)?;
        self.evidence.step("the set of a rack deleted", begun.elapsed(), None, "made again; the same host id");
        Ok(Told::Shown)
    }

    /// Half of the members are in the first set: no majority is there before the second is made.
    pub(crate) async fn racks_again(&mut self) -> Outcome {
        let before = self.watcher.now();
        self.types("helm uninstall orders ", &[])?;
        answered(async || {
            let left = self.cluster.kubectl(&["get", "statefulset,pod,service,poddisruptionbudget", "-o", "name"])?;
            Ok(must(left.is_empty(), format!("the release has left {left}")))
        })
        .await?;
        let begun = Instant::now();
        self.types("helm install orders bootstrap/chart -n shop -f ", &[])?;
        self.placed(&["0", "1", "b-0", "b-1"]).await?;
        let took = begun.elapsed();
        let now = self.watcher.look_on(|_| {}).await?;
        must(now.mesh.is_settled(4), format!("they do not stay four: {}", now.mesh.describe()))?;
        self.same_members(&before, &now)?;
        self.evidence.step("helm uninstall, and install again", took, None, "the same four");
        self.rows_are_still_there("rows after the second install").await
    }
}
