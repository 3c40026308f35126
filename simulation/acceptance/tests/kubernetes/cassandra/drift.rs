//! Somebody changes the objects that pilots keep.

use super::story::{Outcome, Story, Told, answered, must};
use super::watch::SET;
use serde_json::{Value, json};
use std::time::Instant;

impl Story {
    /// Null where there is no such object.
    fn spec_of(&self, object: &str) -> Result<Value, String> {
        let text = self.cluster.kubectl(&["get", object, "--ignore-not-found", "-o", "jsonpath={.spec}"])?;
        if text.trim().is_empty() {
            Ok(Value::Null)
        } else {
            serde_json::from_str(&text).map_err(|error| error.to_string())
        }
    }

    fn change_spec(&self, object: &str, spec: &Value) -> Result<Value, String> {
        self.cluster.kubectl(&["patch", object, "-p", &json!({ "spec": spec }).to_string()])?;
        self.spec_of(object)
    }

    async fn spec_becomes(&self, object: &str, meant: &Value) -> Result<(), String> {
        answered(async || {
            let found = self.spec_of(object)?;
            Ok(must(found == *meant, format!("{object} is {found}, not {meant}")))
        })
        .await
    }

    /// Each gets a field of somebody else's, which stays, and a change to one of the pilots', which does not.
    pub(crate) async fn drift(&mut self) -> Outcome {
        let (before, begun) = (self.watcher.now(), Instant::now());
        let (clients, members) = (format!("service/{SET}"), format!("service/{SET}-members"));
        let (budget, rack) = (format!("poddisruptionbudget/{SET}"), format!("statefulset/{SET}-b"));
        let port = json!({ "name": "metrics", "port": 9103 });
        let image = json!({ "name": "database", "image": "there.is/none" });
        let mut meant = vec![(&members, self.spec_of(&members)?)];
        self.cluster.kubectl(&["delete", &members])?;
        for (object, foreign, drift) in [
            (
                &clients,
                json!({ "sessionAffinity": "ClientIP", "ports": [port] }),
                json!({ "selector": { "canary": "true" } }),
            ),
            (&budget, json!({}), json!({ "maxUnavailable": 3, "unhealthyPodEvictionPolicy": "IfHealthyBudget" })),
            (
                &rack,
                json!({ "revisionHistoryLimit": 20 }),
                json!({ "template": { "spec": { "containers": [image] } } }),
            ),
        ] {
            meant.push((object, self.change_spec(object, &foreign)?));
            self.change_spec(object, &drift)?;
        }
        for (object, meant) in &meant {
            self.spec_becomes(object, meant).await?;
        }
        let took = begun.elapsed();
        // Helm takes what pilots have made and corrected for its own again.
        self.upgrade_with_third_rack()?;

        // The budget is read with the Service: when the one is made again the other has been seen.
        self.types("kubectl -n shop annotate service orders ", &[])?;
        let taken_over = self.change_spec(&clients, &json!({ "selector": { "canary": "true" } }))?;
        let rendered = self.spec_of(&budget)?;
        self.cluster.kubectl(&["delete", &budget])?;
        self.spec_becomes(&budget, &rendered).await?;
        let now = self.watcher.look_on(|_| {}).await?;
        must(self.spec_of(&clients)? == taken_over, "a Service that a person has taken over was changed")?;
        self.unchanged(&before, &now)?;

        let pilot = self.cluster.as_account("cassandra-pilot")?;
        let said = pilot(&["create", "service", "clusterip", "another", "--tcp=80"]).err().unwrap_or_default();
        must(said.contains("forbidden"), format!("a pilot may make any Service: {said}"))?;
        let told = self.cluster.kubectl(&["get", "events", "--field-selector=reason=DriftCorrected", "-o", "name"])?;
        must(!told.is_empty(), "no Event tells of it")?;
        let seen = format!(
            "all as they were, foreign fields kept, helm upgrade goes through, nobody restarted; {} Events",
            told.lines().count()
        );
        self.evidence.step("a Service deleted; the other, the budget and a rack's set changed", took, None, seen);
        Ok(Told::Shown)
    }
}
