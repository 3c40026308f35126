//! Checks the safeguards that a cluster from before the safe defaults, or from your own manifests, may lack.

use super::{Outcome, Template, sizing};
use crate::cli::cluster::Cluster;
use crate::cli::cluster::objects::{self, items, name_of};
use bootstrap::pod::CREDENTIALS;
use serde_json::Value;
use steps::pilot::state::StateDocument;

/// Checks that node drains cannot evict several members at once.
pub(super) async fn budget(cluster: &Cluster, template: Template<'_>) -> anyhow::Result<Outcome> {
    let members = cluster.sets.iter().map(|set| set["spec"]["replicas"].as_u64().unwrap_or(1)).sum();
    let path = format!("/apis/policy/v1/namespaces/{}/poddisruptionbudgets", cluster.namespace);
    let budgets = objects::list(&cluster.client, &path).await?;
    Ok(judge_budgets(members, &template.0["metadata"]["labels"], &budgets))
}

fn judge_budgets(members: u64, labels: &Value, budgets: &[Value]) -> Outcome {
    let covering = budgets.iter().filter(|budget| selects(&budget["spec"]["selector"], labels));
    match covering.map(name_of).collect::<Vec<_>>()[..] {
        [] if members < 2 => Outcome::Ok("a single member needs no PodDisruptionBudget".to_owned()),
        [] => Outcome::Failed(format!(
            "no PodDisruptionBudget covers the {members} members, so node drains can evict a majority: apply the output of \
             the chart, `pilot render` or `pilot inject --all`"
        )),
        [name] => Outcome::Ok(format!("PodDisruptionBudget {name} covers the members")),
        ref names => Outcome::Failed(format!(
            "the PodDisruptionBudgets {} all cover the members, so Kubernetes evicts none: keep only one",
            names.join(", ")
        )),
    }
}

fn selects(selector: &Value, labels: &Value) -> bool {
    let meets = |term: &Value| {
        let label = &labels[term["key"].as_str().unwrap_or_default()];
        let is_listed = items(&term["values"]).any(|value| value == label);
        match term["operator"].as_str() {
            Some("In") => is_listed,
            Some("NotIn") => !is_listed,
            Some("Exists") => !label.is_null(),
            Some(_) | None => label.is_null(),
        }
    };
    let mut wanted = selector["matchLabels"].as_object().into_iter().flatten();
    selector.is_object()
        && wanted.all(|(key, value)| labels[key] == *value)
        && items(&selector["matchExpressions"]).all(meets)
}

/// Checks that every member makes its clients log in.
///
/// It only warns: a user may have chosen that, and a lasting failure would hide the others from a script.
pub(super) fn login(state: Option<&StateDocument>, template: Template<'_>) -> Outcome {
    let databases = state.into_iter().flat_map(sizing::databases);
    let reported: Vec<bool> = databases.filter_map(|database| database.requires_login).collect();
    judge_logins(&reported, template)
}

/// The pod template counts only if no member says, as with pilots of 0.4.0.
fn judge_logins(reported: &[bool], template: Template<'_>) -> Outcome {
    let is_required = if reported.is_empty() { has_login(template) } else { !reported.contains(&false) };
    if is_required {
        return Outcome::Ok("the database is configured with logins".to_owned());
    }
    Outcome::Warning(
        "the database requires no login, so any client that reaches it can read and delete all data: turn \
         passwords on (docs/tasks/secure.md)"
            .to_owned(),
    )
}

/// The pilots use the clients' port, so a server that they reach without a login admits anybody.
fn has_login(template: Template<'_>) -> bool {
    let is_mounted = items(&template.0["spec"]["volumes"]).any(|volume| volume["name"] == CREDENTIALS);
    let profile = template.flag("--database", "PILOT_DATABASE").and_then(bootstrap::database::named);
    let always_has_logins = profile.is_some_and(|profile| profile.always_has_passwords());
    always_has_logins || is_mounted || template.flag("--database-credentials", "PILOT_DATABASE_CREDENTIALS").is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn passes(members: u64, selectors: &[Value]) -> bool {
        let budget = |selector| json!({ "metadata": { "name": "orders" }, "spec": { "selector": selector } });
        let budgets: Vec<Value> = selectors.iter().map(budget).collect();
        matches!(judge_budgets(members, &json!({ "app": "orders" }), &budgets), Outcome::Ok(_))
    }

    #[test]
    fn several_members_need_exactly_one_budget() {
        let by_label = json!({ "matchLabels": { "app": "orders" } });
        let by_expression = json!({ "matchExpressions": [{ "key": "app", "operator": "In", "values": ["orders"] }] });
        let other = json!({ "matchLabels": { "app": "web" } });
        assert!(passes(1, &[]));
        assert!(!passes(3, std::slice::from_ref(&other)));
        assert!(passes(3, &[other, by_label.clone()]));
        assert!(!passes(3, &[by_label, by_expression]));
    }

    #[test]
    fn database_without_a_login_gets_a_warning() {
        assert!(matches!(login(None, Template(&json!({ "spec": { "volumes": [] } }))), Outcome::Warning(_)));
        let mounted = json!({ "spec": { "volumes": [{ "name": CREDENTIALS }] } });
        assert!(matches!(login(None, Template(&mounted)), Outcome::Ok(_)));
    }

    #[test]
    fn reports_of_the_members_outrank_the_template() {
        let bare = json!({ "spec": { "volumes": [] } });
        assert!(matches!(judge_logins(&[true, true], Template(&bare)), Outcome::Ok(_)));
        let mounted = json!({ "spec": { "volumes": [{ "name": CREDENTIALS }] } });
        assert!(matches!(judge_logins(&[true, false], Template(&mounted)), Outcome::Warning(_)));
    }
}
