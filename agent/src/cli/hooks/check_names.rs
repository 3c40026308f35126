//! `pilot check-names`: the chart's refusal of another server's objects and of omitted values, for a tool that renders without a cluster.

use super::omitted::OmittedArgs;
use crate::cli::cluster::objects::{name_of, read};
use crate::cli::output::{Done, Reply};
use crate::machine::kube_client;
use anyhow::anyhow;
use clap::Args;
use serde_json::{Map, Value};

type Labels = Map<String, Value>;

#[derive(Debug, Args)]
pub(in crate::cli) struct CheckNamesArgs {
    /// The StatefulSet's name.
    set: String,
    /// Its `matchLabels`, as JSON.
    #[arg(long, value_parser = |text: &str| serde_json::from_str::<Labels>(text))]
    selector: Labels,
    /// Its `serviceName`.
    #[arg(long)]
    headless_service: String,
    /// The Service for clients.
    #[arg(long)]
    client_service: String,
    /// A further Service, such as the pooler's.
    #[arg(long)]
    other_service: Vec<String>,
    #[command(flatten)]
    omitted: OmittedArgs,
    #[arg(short, long, env = "POD_NAMESPACE")]
    namespace: String,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Foreign {
    #[error("StatefulSet {0} has another selector or serviceName than this chart's, and those cannot change")]
    StatefulSet(String),
    #[error("Service {0} leads to another server, and the sync would redirect its clients")]
    Service(String),
}

pub(in crate::cli) async fn run(args: CheckNamesArgs) -> Done {
    let client = kube_client::client(None).await?;
    let namespace = &args.namespace;
    args.omitted.check(&client, namespace, &args.set).await?;
    let set = read(&client, &format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{}", args.set)).await?;
    let mut services = Vec::new();
    for name in args.other_service.iter().chain([&args.client_service, &args.headless_service]) {
        services.extend(read(&client, &format!("/api/v1/namespaces/{namespace}/services/{name}")).await?);
    }
    match check(&args, set.as_ref(), &services) {
        Ok(()) => Ok(Reply::text("no other server has these names\n")),
        Err(foreign) => Err(anyhow!(
            "{foreign}: install under another name, or use `pilot adopt --values` (see docs/tasks/adopt.md)"
        )),
    }
}

fn check(args: &CheckNamesArgs, set: Option<&Value>, services: &[Value]) -> Result<(), Foreign> {
    if let Some(set) = set {
        let has_selector = set["spec"]["selector"]["matchLabels"].as_object() == Some(&args.selector);
        let has_service = set["spec"]["serviceName"].as_str().is_none_or(|name| name == args.headless_service);
        if !has_selector || !has_service {
            return Err(Foreign::StatefulSet(args.set.clone()));
        }
    }
    // An adopted server's own Services may select its pods by other labels.
    let is_checked = |service: &&Value| set.is_none() || args.other_service.iter().any(|name| name == name_of(service));
    match services.iter().filter(is_checked).find(|service| !is_ours(args, &service["spec"]["selector"])) {
        Some(service) => Err(Foreign::Service(name_of(service).to_owned())),
        None => Ok(()),
    }
}

fn is_ours(args: &CheckNamesArgs, selector: &Value) -> bool {
    selector["pilotmesh.io/pooler-of"] == args.set || args.selector.iter().all(|(key, value)| selector[key] == *value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_objects_of_another_server_are_refused() {
        let args = CheckNamesArgs {
            set: "orders".to_owned(),
            selector: Labels::from_iter([("app".to_owned(), json!("orders"))]),
            headless_service: "orders-members".to_owned(),
            client_service: "orders".to_owned(),
            other_service: vec!["orders-read".to_owned()],
            omitted: OmittedArgs::default(),
            namespace: "shop".to_owned(),
        };
        let set = |app, name| json!({ "spec": { "selector": { "matchLabels": { "app": app } }, "serviceName": name } });
        let service = |selector| json!({ "metadata": { "name": "orders" }, "spec": { "selector": selector } });
        let primary = json!({ "app": "orders", "pilotmesh.io/role": "primary" });
        let ours = [service(primary), service(json!({ "pilotmesh.io/pooler-of": "orders" }))];
        assert_eq!(check(&args, None, &[]), Ok(()));
        assert_eq!(check(&args, None, &ours), Ok(()));
        assert_eq!(check(&args, Some(&set("orders", "orders-members")), &ours), Ok(()));
        for other in [set("db", "orders-members"), set("orders", "db")] {
            assert_eq!(check(&args, Some(&other), &ours), Err(Foreign::StatefulSet("orders".to_owned())));
        }
        let read = json!({ "metadata": { "name": "orders-read" }, "spec": { "selector": { "app": "db" } } });
        let beside_ours = check(&args, Some(&set("orders", "orders-members")), &[service(json!({ "a": "b" })), read]);
        assert_eq!(beside_ours, Err(Foreign::Service("orders-read".to_owned())));
        for selector in [json!({ "app": "db" }), Value::Null] {
            assert_eq!(check(&args, None, &[service(selector)]), Err(Foreign::Service("orders".to_owned())));
        }
    }
}
