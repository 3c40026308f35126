//! The safe defaults of `pilot inject`, and the clusters that they must leave alone.

use super::{Output, file, item, run_as_typed, stateful_set};
use bootstrap::database::{self, Profile};
use serde_json::{Value, json};

const MEMBERS: &str = "request.pilotmesh.io/members";
const NEW: &str = "--all --follow-members";
const AS_BEFORE: &str = "--follow-members=false --secure=false --separate-nodes=false --network-clients unmanaged";

fn postgresql() -> &'static Profile {
    database::named("postgresql").unwrap()
}

fn three(profile: &Profile, pod: &str) -> Value {
    let mut set = stateful_set(profile, pod, "");
    set["spec"]["replicas"] = json!(3);
    set
}

fn inject(objects: &[Value], flags: &str) -> Result<Output, String> {
    run_as_typed(&format!("inject --image pilot:1 {flags}"), file(objects))
}

/// The StatefulSet as 0.4.0 left it, which recorded no choice about a NetworkPolicy.
fn released(profile: &Profile, flags: &str) -> Value {
    let flags = format!("{AS_BEFORE} --statefulset-only {flags}");
    inject(&[three(profile, "")], &flags).unwrap().set().clone()
}

#[test]
fn new_cluster_gets_every_safeguard_repeatably_and_reversibly() {
    let input = [three(postgresql(), "")];
    let output = inject(&input, NEW).unwrap();
    assert_eq!(output.set()["spec"]["replicas"], Value::Null);
    assert_eq!(output.set()["metadata"]["annotations"][MEMBERS], "3");
    assert_eq!(item(&output.pod()["volumes"], "pilot-client-tls")["secret"]["secretName"], "orders-certificate");
    assert!(output.pod()["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"].is_array());
    assert!(output.object("PodDisruptionBudget", "orders").is_object());
    let clients = &output.object("NetworkPolicy", "orders")["spec"]["ingress"][1];
    assert_eq!(clients["from"], json!([{ "podSelector": {} }]));

    assert_eq!(inject(&output.objects, "--all").unwrap().objects, output.objects);
    assert_eq!(run_as_typed("inject --remove", file(&output.objects)).unwrap().set()["spec"]["replicas"], 3);
}

#[test]
fn job_gives_the_first_size_with_the_pilots_account() {
    let first = inject(&[three(postgresql(), "serviceAccountName: own")], NEW).unwrap();
    let upgraded = run_as_typed("inject --image pilot:2 --all", file(&first.objects)).unwrap();
    let jobs = upgraded.objects.iter().filter(|object| object["kind"] == "Job");
    let pods: Vec<&Value> = jobs.map(|job| &job["spec"]["template"]["spec"]).collect();
    let [secrets, size] = pods[..] else { panic!("expected two Jobs: {pods:?}") };
    assert_eq!(secrets["containers"][0]["args"][0], "create-secrets");
    assert_eq!(size["containers"][0]["args"], json!(["first-size", "orders", "--members=3"]));
    assert_eq!(size["containers"][0]["image"], "pilot:2");
    assert_eq!(size["serviceAccountName"], "own");
}

#[test]
fn edited_count_survives_another_injection_and_a_removal() {
    let mut set = inject(&[three(postgresql(), "")], NEW).unwrap().set().clone();
    set["metadata"]["annotations"][MEMBERS] = json!("5");
    let set = [set];
    assert_eq!(inject(&set, "--all").unwrap().set()["metadata"]["annotations"][MEMBERS], "5");
    let removed = run_as_typed("inject --remove", file(&set)).unwrap();
    assert_eq!(removed.set()["spec"]["replicas"], 5);
    assert_eq!(removed.set()["metadata"]["annotations"][MEMBERS], Value::Null);
}

#[test]
fn manifest_that_may_be_running_stops_with_all_flags_that_keep_it() {
    let input = [three(database::DEFAULT, "")];
    let flags = "--all --backup-destination s3://backups/shop --backup-ambient-credentials";
    let keeping = format!("{AS_BEFORE} --backup-encryption none");
    let refusal = inject(&input, flags).unwrap_err();
    assert!(refusal.contains(&keeping), "{refusal}");
    let kept = inject(&input, &format!("{flags} {keeping}")).unwrap();
    assert_eq!(kept.set()["spec"]["replicas"], 3);
    assert_eq!(kept.pod()["affinity"], Value::Null);
    assert_eq!(item(&kept.pod()["volumes"], "pilot-credentials"), &Value::Null);
}

#[test]
fn new_cluster_needs_logins_and_a_backup_key() {
    let flags = "--follow-members --backup-destination s3://backups/shop --backup-ambient-credentials";
    let refusal = inject(&[three(database::DEFAULT, "")], flags).unwrap_err();
    assert!(refusal.contains("--secure=false") && refusal.contains("--backup-encryption none"), "{refusal}");
}

#[test]
fn injected_cluster_keeps_its_template_size_and_clients() {
    let set = [released(database::DEFAULT, "")];
    let refusal = inject(&set, "").unwrap_err();
    assert!(refusal.contains("--network-clients anybody"), "{refusal}");
    let again = inject(&set, "--statefulset-only").unwrap();
    assert_eq!(again.set(), &set[0]);
    let again = inject(&set, "--network-clients anybody").unwrap();
    assert_eq!(again.set()["spec"]["replicas"], 3);
    assert_eq!(again.object("PodDisruptionBudget", "orders")["spec"]["maxUnavailable"], 1);
    assert_eq!(again.object("NetworkPolicy", "orders")["spec"]["ingress"][1]["from"], Value::Null);
}

#[test]
fn policy_for_anybody_closes_only_the_pilots_ports() {
    let output = inject(&[released(database::DEFAULT, "")], "--network-clients anybody").unwrap();
    let rules = output.object("NetworkPolicy", "orders")["spec"]["ingress"].as_array().unwrap();
    let is_open = |number: u64| {
        let unrestricted = rules.iter().filter(|rule| rule["from"].is_null());
        unrestricted.flat_map(|rule| rule["ports"].as_array().unwrap()).any(|port| {
            let first = port["port"].as_u64().unwrap();
            (first..=port["endPort"].as_u64().unwrap_or(first)).contains(&number)
        })
    };
    let closed: Vec<u64> = (1..=65535).filter(|number| !is_open(*number)).collect();
    assert_eq!(closed, [7300, 7301, 7302]);
}

#[test]
fn forgotten_secret_flag_does_not_open_the_server() {
    let set = [released(database::DEFAULT, "--credentials-secret login")];
    let refusal = inject(&set, "--statefulset-only").unwrap_err();
    assert!(refusal.contains("--credentials-secret login"), "{refusal}");
}

#[test]
fn own_placement_budget_and_network_policy_stay_alone() {
    let spread = "topologySpreadConstraints: [{topologyKey: kubernetes.io/hostname, maxSkew: 1}]";
    let set = three(postgresql(), spread);
    let pods = &set["spec"]["selector"];
    let own = |kind, spec| json!({ "apiVersion": "v1", "kind": kind, "metadata": { "name": "own" }, "spec": spec });
    let budget = own("PodDisruptionBudget", json!({ "selector": pods }));
    let policy = own("NetworkPolicy", json!({ "podSelector": {} }));
    let output = inject(&[budget, policy, set], NEW).unwrap();
    assert_eq!(output.pod()["affinity"], Value::Null);
    assert_eq!(output.object("PodDisruptionBudget", "orders"), &Value::Null);
    assert_eq!(output.object("NetworkPolicy", "orders"), &Value::Null);
}
