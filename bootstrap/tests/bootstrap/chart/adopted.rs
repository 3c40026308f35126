//! The value `adopted`.

use super::{beside, helm, named, objects, template};
use serde_json::{Value, json};

const SET: &str = "/apis/apps/v1/namespaces/shop/statefulsets/orders";
const POD: &str = "/api/v1/namespaces/shop/pods/orders-0";

fn values() -> Value {
    json!({
        "database": "postgresql",
        "secure": false,
        "members": 1,
        "pilot": { "image": "p" },
        "storage": { "size": "1Gi" },
        "resources": { "limits": { "memory": "2Gi" } },
        "authentication": { "secret": "pilot", "superuser": "own" },
        "adopted": {
            "selector": { "app": "db" },
            "serviceName": "orders",
            "domain": "orders.shop.svc",
            "claimTemplate": "store",
            "mountPath": "/srv/db",
            "subPath": "part",
            "directory": "",
            "services": ["legacy"],
        },
    })
}

fn mount() -> Value {
    json!({ "name": "store", "mountPath": "/srv/db", "subPath": "part" })
}

fn injected_pod() -> Value {
    let driver = json!({ "volume": "/srv/db", "data": "", "domain": "orders.shop.svc" }).to_string();
    let pilot = json!({ "name": "pilot", "args": ["--database=postgresql"], "volumeMounts": [mount()] });
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "labels": { "app": "db" }, "annotations": { "pilotmesh.io/driver": driver } },
        "spec": { "containers": [pilot], "volumes": [{ "name": "pilot-credentials" }] },
    })
}

#[test]
fn release_keeps_the_layout_and_leaves_the_users_service() {
    for database in ["postgresql", "mysql", "mongodb"] {
        let Some(helm) = helm() else { return };
        let mut values = values();
        values["database"] = json!(database);
        values["secure"] = json!(true);
        let all = named(objects(&template(helm, "orders", &values.to_string()).unwrap()));
        let set = &all["StatefulSet orders"]["spec"];
        assert_eq!(set["serviceName"], "orders");
        assert_eq!(set["volumeClaimTemplates"][0]["metadata"]["name"], "store");
        let pod = &set["template"]["spec"];
        for container in [&pod["initContainers"][1], &pod["containers"][0]] {
            assert!(container["volumeMounts"].as_array().unwrap().contains(&mount()), "{container}");
        }
        let driver = &all["ConfigMap orders-settings"]["data"]["driver.yaml"];
        assert_eq!([&driver["volume"], &driver["data"], &driver["domain"]], ["/srv/db", "", "orders.shop.svc"]);
        assert!(!all.contains_key("Service orders"));
        let primary = &all["Service orders-primary"]["spec"];
        assert_eq!(primary["selector"], json!({ "app": "db", "pilotmesh.io/role": "primary" }));
        assert_eq!(primary["ports"][0]["targetPort"], primary["ports"][0]["port"]);
        let access = &all["ConfigMap orders-policy"]["data"]["access.json"];
        assert_eq!(access["services"], json!(["orders-primary", "orders-read", "legacy"]));
    }
}

#[test]
fn values_that_miss_the_running_servers_data_are_refused() {
    let Some(helm) = helm() else { return };
    let install = |values: &Value| {
        template(beside(helm.get_program(), json!({ POD: injected_pod() })), "orders", &values.to_string())
    };
    install(&values()).unwrap();
    for field in ["claimTemplate", "subPath", "directory", "domain"] {
        let mut values = values();
        values["adopted"][field] = json!("other");
        let error = install(&values).unwrap_err();
        assert!(error.contains(&format!("adopted.{field} is \"other\"")), "{error}");
    }
    let mut values = values();
    values["secure"] = json!(true);
    assert!(install(&values).unwrap_err().contains("must stay as they are"));
    values["authentication"] = json!({ "secret": "pilot" });
    assert!(install(&values).unwrap_err().contains("needs authentication.superuser"));
    values.as_object_mut().unwrap().remove("adopted");
    assert!(install(&values).unwrap_err().contains("another layout"));
}

#[test]
fn injected_set_is_never_merged_with_the_charts() {
    let Some(helm) = helm() else { return };
    for (replicas, remedy) in [(1, "--cascade=orphan"), (3, "scale it in first")] {
        let spec = json!({ "replicas": replicas, "template": injected_pod() });
        let there = json!({ SET: { "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": spec } });
        let error = template(beside(helm.get_program(), there), "orders", &values().to_string()).unwrap_err();
        assert!(error.contains(remedy), "{error}");
    }
}
