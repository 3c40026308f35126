//! What omitted values mean, in `pilot render` and the chart.

use super::spec::{accepted, find, item, pod_template, refused};
use super::{helm, same, template};
use bootstrap::cluster::{Cluster, Loaded, Omitted};
use bootstrap::database::search::OPENSEARCH;
use bootstrap::database::{ALL, Profile, cassandra, mongodb, postgresql};
use bootstrap::values::ChartValues;
use policies::world::Kept;
use serde_json::{Value, json};

const OWN_LOGINS: &str = "authentication: {secret: pilot, superuser: admin, keyFile: key}";
const OWN_CERTIFICATE: &str = "tls: {client: {secret: own}}";

/// A resource with only the pilot image and these fields, which are separated by commas.
fn minimal(profile: &Profile, fields: &str) -> String {
    let head = format!("apiVersion: pilotmesh.io/v1alpha1\nkind: {}", profile.kind);
    format!("{head}\nmetadata: {{name: orders, namespace: shop}}\nspec: {{pilot: {{image: p}}, {fields}}}\n")
}

/// The resource, which the chart must render alike.
fn load(profile: &Profile, fields: &str) -> Loaded {
    let text = minimal(profile, fields);
    if let Some(helm) = helm() {
        same(helm, &text);
    }
    Cluster::load(&text, "orders.yaml").unwrap()
}

fn render(loaded: &Loaded) -> Vec<Value> {
    loaded.cluster.render().unwrap().iter().map(|object| json!(object)).collect()
}

fn pod(objects: &[Value]) -> &Value {
    &find(objects, "StatefulSet", "orders")["spec"]["template"]["spec"]
}

#[test]
fn image_alone_gives_a_protected_cluster_of_every_database() {
    for profile in ALL {
        let loaded = load(profile, "");
        assert_eq!(loaded.omitted.fields, [Omitted::Secure, Omitted::FollowMembers, Omitted::SpreadNodes]);
        let objects = render(&loaded);
        let pod = pod(&objects);
        assert_eq!(item(&pod["volumes"], "pilot-client-tls")["secret"]["secretName"], "orders-certificate");
        assert_eq!(item(&pod["volumes"], "pilot-superuser")["secret"]["secretName"], "orders-admin-login");
        assert!(!pod.to_string().contains("orders-authority"), "no pod may mount the CA's key");
        let apart = &pod["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        assert_eq!(apart[0]["topologyKey"], "kubernetes.io/hostname");
        assert_eq!(find(&objects, "NetworkPolicy", "orders")["spec"]["policyTypes"], json!(["Ingress"]));
        assert_eq!(find(&objects, "PodDisruptionBudget", "orders")["spec"].get("maxUnavailable"), None);
        let set = find(&objects, "StatefulSet", "orders");
        assert_eq!(set["spec"].get("replicas"), None);
        assert_eq!(set["metadata"]["annotations"]["request.pilotmesh.io/members"], "3");
    }
}

#[test]
fn naming_only_logins_or_only_tls_generates_the_other() {
    let with_logins = render(&load(&mongodb::PROFILE, OWN_LOGINS));
    let volumes = &pod(&with_logins)["volumes"];
    assert_eq!(item(volumes, "pilot-credentials")["secret"]["secretName"], "pilot");
    assert_eq!(item(volumes, "pilot-client-tls")["secret"]["secretName"], "orders-certificate");

    let with_tls = render(&load(&mongodb::PROFILE, OWN_CERTIFICATE));
    let volumes = &pod(&with_tls)["volumes"];
    assert_eq!(item(volumes, "pilot-credentials")["secret"]["secretName"], "orders-pilot-login");
    assert_eq!(item(volumes, "pilot-client-tls")["secret"]["secretName"], "own");
}

#[test]
fn naming_every_secret_generates_nothing_and_adds_no_user() {
    let fields = format!("{OWN_LOGINS}, {OWN_CERTIFICATE}");
    let omitted = load(&mongodb::PROFILE, &fields);
    assert!(!omitted.omitted.fields.contains(&Omitted::Secure));
    assert_eq!(render(&omitted), render(&load(&mongodb::PROFILE, &format!("{fields}, secure: false"))));
}

#[test]
fn opting_out_adds_nothing_to_a_pod_with_a_memory_limit() {
    let opt_outs = "secure: false, followMembers: false, spread: {nodes: preferred}";
    let loaded = load(&cassandra::PROFILE, &format!("{opt_outs}, resources: {{limits: {{memory: 1Gi}}}}"));
    assert_eq!(loaded.omitted.fields, []);
    let objects = render(&loaded);
    let pod = pod(&objects);
    assert_eq!(pod["containers"][0]["resources"], json!({ "limits": { "memory": "1Gi" } }));
    assert_eq!(pod.get("affinity"), None);
    assert!(item(&pod["volumes"], "pilot-credentials").is_null());
    assert_eq!(find(&objects, "StatefulSet", "orders")["spec"]["replicas"], 3);
    assert_eq!(find(&objects, "PodDisruptionBudget", "orders")["spec"]["maxUnavailable"], 1);
    let jobs = objects.iter().filter(|object| object["kind"] == "Job");
    let commands: Vec<&Value> = jobs.map(|job| &job["spec"]["template"]["spec"]["containers"][0]["args"]).collect();
    assert_eq!(commands, [&json!(["repair-pods", "orders"])]);
}

#[test]
fn sizes_have_defaults_without_secure_too() {
    let objects = render(&load(&cassandra::PROFILE, "secure: false"));
    let resources = json!({ "requests": { "cpu": "100m" }, "limits": { "memory": "2Gi" } });
    assert_eq!(pod(&objects)["containers"][0]["resources"], resources);
    let claim = &find(&objects, "StatefulSet", "orders")["spec"]["volumeClaimTemplates"][0];
    assert_eq!(claim["spec"]["resources"]["requests"]["storage"], "10Gi");
}

#[test]
fn following_members_changes_no_pod() {
    let template = |fields| pod_template(&postgresql::PROFILE, fields);
    assert_eq!(template(""), template("followMembers: false"));
}

#[test]
fn job_gives_each_rack_its_share_of_the_first_size() {
    let fields = "members: 4, racks: [{name: a, zone: a}, {name: b, zone: b}], stopped: true";
    let loaded = Cluster::load(&minimal(&cassandra::PROFILE, fields), "orders.yaml").unwrap();
    for (kept, expected) in [
        (Kept::Object, json!(["first-size", "orders", "--members=4", "--document", "--racks=2", "--stopped"])),
        (Kept::ConfigMap, json!(["first-size", "orders", "--members=2", "--stopped"])),
    ] {
        let objects = loaded.cluster.render_with_document(loaded.document.clone(), kept).unwrap();
        let objects: Vec<Value> = objects.iter().map(|object| json!(object)).collect();
        let job = find(&objects, "Job", "orders-sync-");
        assert_eq!(job["spec"]["template"]["spec"]["containers"][0]["args"], expected);
    }
}

#[test]
fn destination_needs_a_key_or_the_word_none() {
    let claim = "destination: 'file:///backups', claim: shared";
    for profile in ALL {
        let field = if profile.backs_up_itself { "backup.encryption " } else { "backup.encryptionSecret " };
        refused(profile, &format!("backup: {{{claim}}}"), field);
    }
    accepted(&OPENSEARCH, &format!("backup: {{{claim}, encryption: none}}"));
    accepted(&postgresql::PROFILE, &format!("backup: {{{claim}, encryptionSecret: keys}}"));
    accepted(&postgresql::PROFILE, "backup: {destination: 's3://b', credentialsSecret: s, kmsKey: k}");
    let both = format!("backup: {{{claim}, encryptionSecret: keys, encryption: none}}");
    refused(&postgresql::PROFILE, &both, "must be omitted beside a key");
    refused(&postgresql::PROFILE, &format!("backup: {{{claim}, encryption: bucket}}"), "encryption");
}

#[test]
fn policy_can_opt_out_of_the_default_schedules_and_give_up_tables() {
    let backup = "backup: {schedule: never, drillSchedule: never}";
    accepted(&cassandra::PROFILE, &format!("policy: {{{backup}, repair: {{schedule: never}}}}"));
    accepted(&postgresql::PROFILE, "policy: {rollout: {disposableTables: [shop.public.carts, 'shop.cache.*']}}");
}

#[test]
fn stored_resource_without_a_key_is_read_and_has_the_same_pods() {
    let backup = |more| format!("backup: {{destination: 'file:///backups', claim: shared{more}}}");
    let stored = Cluster::parse(&minimal(&postgresql::PROFILE, &backup("")), "stored").unwrap();
    let stated = load(&postgresql::PROFILE, &backup(", encryption: none"));
    assert_eq!(stored.render().unwrap(), stated.cluster.render().unwrap());
}

#[test]
fn missing_required_value_lists_every_line_that_keeps_a_cluster() {
    let values = "pilot: {image: p}\nbackup: {destination: 's3://b', credentialsSecret: s}\n";
    let lines = [
        "database: cassandra",
        "secure: false",
        "followMembers: false",
        "spread: { nodes: preferred }",
        "backup: { encryption: none }",
    ];
    let mut errors = vec![ChartValues::read(values, "values.yaml").unwrap().check().unwrap_err().to_string()];
    errors.extend(helm().map(|helm| template(helm, "orders", values).unwrap_err()));
    for error in errors {
        assert!(error.contains("must be set: choose one of "), "{error}");
        assert!(lines.iter().all(|line| error.matches(line).count() == 1), "{error}");
    }
    let stated = "secure: true, followMembers: true, backup: {destination: 's3://b', credentialsSecret: s}";
    let error = Cluster::load(&minimal(&postgresql::PROFILE, stated), "").unwrap_err().to_string();
    assert!(error.ends_with(&format!("as it is: `{}`, `{}`", lines[3], lines[4])), "{error}");
}

#[test]
fn file_that_an_older_release_rendered_gets_no_manifests() {
    let objection = |profile, fields: &str| {
        Cluster::load(&minimal(profile, fields), "orders.yaml").unwrap().omitted.objection_to_manifests()
    };
    let sizes = "members: 3, storage: {size: 1Gi}, resources: {limits: {memory: 2Gi}}";
    let open = objection(&mongodb::PROFILE, sizes).unwrap();
    assert!(open.ends_with(":\n  secure: false\n  followMembers: false\n  spread: { nodes: preferred }"), "{open}");
    let secure = objection(&postgresql::PROFILE, "secure: true").unwrap();
    assert!(secure.ends_with(":\n  followMembers: false\n  spread: { nodes: preferred }"), "{secure}");
    assert!(
        objection(&postgresql::PROFILE, &format!("{sizes}, authentication: {{secret: a, superuser: b}}")).is_some()
    );

    assert_eq!(objection(&mongodb::PROFILE, ""), None);
    assert_eq!(objection(&postgresql::PROFILE, sizes), None);
    for answer in [true, false] {
        assert_eq!(objection(&mongodb::PROFILE, &format!("{sizes}, followMembers: {answer}")), None);
    }
}
