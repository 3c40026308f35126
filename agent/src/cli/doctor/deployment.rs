//! Checks the Kubernetes objects that the pilots depend on.

use super::{Outcome, Template};
use crate::cli::cluster::{Cluster, objects};
use bootstrap::{database, rights};
use policies::world::Kept;
use serde_json::json;

/// Asks the API server whether the pods' ServiceAccount has every permission of the pilots' Role.
pub(super) async fn permissions(cluster: &Cluster, template: Template<'_>) -> anyhow::Result<Outcome> {
    let Cluster { client, namespace, name, sets, .. } = cluster;
    let account = template.0["spec"]["serviceAccountName"].as_str().unwrap_or("default");
    let profile = template.flag("--database", "PILOT_DATABASE").and_then(database::named).unwrap_or(database::DEFAULT);
    let document =
        Kept::ALL.into_iter().find(|kept| template.flag("--document", "PILOT_DOCUMENT") == Some(kept.word()));
    let path = format!("/apis/authorization.k8s.io/v1/namespaces/{namespace}/localsubjectaccessreviews");
    let mut missing = Vec::new();
    let mut lacks_budget = false;
    for (rule, mut verbs) in rights::rules(document, sets.len() > 1) {
        // Older Roles lack it, and only a retired member calls for it.
        let is_optional = rule == rights::Rule::Budget && document.is_none();
        verbs.retain(|verb| *verb != rights::WATCH);
        let whole = rule.resource(profile);
        let (resource, subresource) = whole.split_once('/').unwrap_or((whole, ""));
        let mut objects = rule.objects(name);
        if objects.is_empty() {
            objects.push(String::new());
        }
        for (verb, object) in verbs.iter().flat_map(|verb| objects.iter().map(move |object| (verb, object))) {
            let review = json!({ "metadata": { "namespace": namespace }, "spec": {
                "user": format!("system:serviceaccount:{namespace}:{account}"),
                "groups": ["system:authenticated", "system:serviceaccounts", format!("system:serviceaccounts:{namespace}")],
                "resourceAttributes": {
                    "namespace": namespace, "verb": verb, "group": rule.group(), "resource": resource,
                    "subresource": subresource, "name": object,
                },
            } });
            if objects::create(client, &path, &review).await?["status"]["allowed"] == true {
                continue;
            }
            if is_optional {
                lacks_budget = true;
            } else {
                missing.push(format!("{verb} {whole} {object}").trim_end().to_owned());
            }
        }
    }
    Ok(if missing.is_empty() && lacks_budget {
        Outcome::Warning(format!(
            "ServiceAccount {account} may not change the PodDisruptionBudget, so a retired member would block drains: apply \
             the Role from the chart or `pilot rbac`"
        ))
    } else if missing.is_empty() {
        Outcome::Ok(format!("ServiceAccount {account} has all that the pilots need"))
    } else {
        Outcome::Failed(format!(
            "ServiceAccount {account} may not {}: apply the Role and RoleBinding from the chart or `pilot rbac`",
            missing.join(", ")
        ))
    })
}

/// Checks that the seed Service lists every pod, ready or not.
pub(super) async fn discovery(cluster: &Cluster, template: Template<'_>) -> anyhow::Result<Outcome> {
    let seed = template.flag("--seed", "PILOT_SEEDS").unwrap_or_default();
    let mut host = seed.split(':').next().unwrap_or_default().split('.');
    let name = host.next().unwrap_or_default();
    if name.is_empty() || host.next().is_some_and(|namespace| namespace != cluster.namespace) {
        return Ok(Outcome::Skipped("the pilots' --seed is not a Service of this namespace".to_owned()));
    }
    let failed =
        |problem| Ok(Outcome::Failed(format!("new pilots cannot find the others, as Service {name} {problem}")));
    let Some(service) = cluster.read(&format!("services/{name}")).await? else {
        return failed("does not exist: apply your manifests again");
    };
    let (spec, labels) = (&service["spec"], &template.0["metadata"]["labels"]);
    if spec["clusterIP"] != "None" {
        return failed("is not headless: recreate it with `clusterIP: None`");
    }
    if spec["publishNotReadyAddresses"] != true {
        return failed("lists only ready pods: set `publishNotReadyAddresses: true`");
    }
    if !spec["selector"].as_object().is_some_and(|selector| selector.iter().all(|(key, value)| labels[key] == *value)) {
        return failed("does not select the pods: give it the StatefulSet's selector");
    }
    Ok(Outcome::Ok(format!("Service {name} lists every pod")))
}
