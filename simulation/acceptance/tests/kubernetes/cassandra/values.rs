//! The chart values that Jobs carry out: the mesh key, the Service Binding Secret, and `stopped`.

use super::helm::{UPGRADE, VALUES};
use super::manifest::small;
use super::story::{Outcome, PATIENCE, Story, Told, must};
use super::watch::SET;
use serde_json::json;

impl Story {
    fn secret_entry(&self, secret: &str, key: &str) -> Result<String, String> {
        let template = format!("go-template={{{{ with index .data \"{key}\" }}}}{{{{ base64decode . }}}}{{{{ end }}}}");
        self.cluster.kubectl(&["get", "secret", &format!("{SET}-{secret}"), "-o", &template])
    }

    pub(crate) async fn install_with_binding(&mut self) -> Outcome {
        self.bring_kinds()?;
        self.cluster.kubectl(&[
            "create",
            "secret",
            "generic",
            "app",
            "--from-literal=username=web",
            "--from-literal=password=p",
        ])?;
        let mut values = small(&self.images, 1);
        values["database"] = json!("cassandra");
        values["document"] = json!(true);
        values["commitLog"] = json!({ "size": "1Gi" });
        values["binding"] = json!({ "credentialsSecret": "app" });
        values["service"] = json!({ "type": "NodePort" });
        values["pod"] =
            json!({ "labels": { "team": "web" }, "securityContext": { "runAsUser": 4242, "runAsGroup": 0 } });
        self.desk.put(VALUES, &values.to_string())?;
        self.types("helm install orders bootstrap/chart -n shop -f ", &[])?;
        self.watcher.until("one member", PATIENCE, |seen| seen.mesh.is_settled(1)).await?;
        let host = format!("{SET}.{}.svc", self.cluster.namespace);
        for (key, expected) in
            [("type", "cassandra"), ("host", &host), ("port", "9042"), ("username", "web"), ("password", "p")]
        {
            let found = self.secret_entry("binding", key)?;
            must(found == expected, format!("the binding's {key} is {found}"))?;
        }
        Ok(Told::Shown)
    }

    pub(crate) async fn stop_and_start_by_values(&mut self) -> Outcome {
        let (before, key) = (self.watcher.now(), self.secret_entry("mesh-keys", "first")?);
        self.types(UPGRADE, &[("--set ", "--set stopped=true,")])?;
        self.watcher.until("no pods", PATIENCE, |seen| seen.mesh.api && seen.pods.is_empty()).await?;
        self.cluster.kubectl(&["patch", "secret", "app", "-p", r#"{"stringData":{"password":"new"}}"#])?;
        self.types(UPGRADE, &[])?;
        let after = self.watcher.until("the member's return", PATIENCE, |seen| seen.mesh.is_settled(1)).await?;
        self.same_members(&before, &after)?;
        must(self.secret_entry("mesh-keys", "first")? == key, "the mesh key has changed")?;
        must(self.secret_entry("binding", "password")? == "new", "the binding has the old password")?;
        Ok(Told::Shown)
    }
}
