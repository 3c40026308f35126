//! Plans for a healthy cluster behind a fake API server. The sandbox scenarios compare plans with what real clusters then do.

use super::*;
use crate::answered::answered;
use crate::cli::cluster::state::PilotState;
use crate::cli::deploy::render::{load_resource, manifests};
use crate::http::sample;
use policies::database::DatabaseTraits;
use policies::plan::Rule;
use policies::world::automation::SCALED_UNDER;
use policies::world::{Kept, SCALED_BY_RULE};
use protocol::admin::{AdminReport, Goal, Lag, MemberRole};
use protocol::database::{DatabasePhase, RingMember, RingStatus, Versions};
use protocol::epoch::Epoch;
use protocol::health::MemberHealth;
use protocol::id::{ClusterId, DatabaseIdentity, PilotName, Uid};
use protocol::job::JobKind;
use protocol::named_call::{Maintenance, MaintenanceScope};
use protocol::record::rack_restart::Placement;
use protocol::record::spares::GatedMembers;
use protocol::record::{ClusterState, MemberRecord};
use serde_json::{Value, json};
use steps::pilot::state::MemberState;

fn resource(spec: &str) -> String {
    format!(
        "{{apiVersion: pilotmesh.io/v1alpha1, kind: CassandraCluster, metadata: {{name: c}}, \
         spec: {{secure: false, followMembers: false, spread: {{nodes: preferred}}, \
         pilot: {{image: 'pilot:1'}}, storage: {{size: 10Gi}}, resources: {{limits: {{memory: 8Gi}}}}, {spec}}}}}"
    )
}

fn name(ordinal: u32) -> PilotName {
    PilotName::parse(&format!("c-{ordinal}")).unwrap()
}

fn member(ordinal: u32) -> MemberRecord {
    MemberRecord {
        claim: Uid::new(format!("data-c-{ordinal}")),
        identity: DatabaseIdentity::new(format!("host-{ordinal}")),
    }
}

fn stored(name: &str, mut object: Value) -> Value {
    json_patch::merge(&mut object, &json!({ "metadata": { "name": name, "uid": name, "resourceVersion": "1" } }));
    object
}

fn api(size: u32, kept: Option<Kept>) -> kube::Client {
    let loaded = load_resource(&resource(&format!("members: {size}")), "test").unwrap();
    let rendered: Vec<Value> = manifests(&loaded, kept, false).unwrap().iter().map(|object| json!(object)).collect();
    let of_kind = |kind| stored("c", rendered.iter().find(|item| item["kind"] == kind).cloned().unwrap_or_default());
    let (mut set, document) = (of_kind("StatefulSet"), of_kind("CassandraCluster"));
    set["status"] = json!({ "updateRevision": "first" });
    let mut record =
        ClusterState::of_members(ClusterId::new("k"), Epoch(1), (0..size).map(|n| (name(n), member(n))).collect());
    let mut cleanup = policies::job::cleanup::new_record(&record);
    cleanup.members.values_mut().for_each(|done| *done = true);
    record.jobs.cleanup = Some(cleanup);
    answered(move |path, sent| {
        let pod = |n| {
            let mut pod = stored(name(n).as_str(), set["spec"]["template"].clone());
            pod["metadata"]["labels"] =
                json!({ "controller-revision-hash": "first", "statefulset.kubernetes.io/pod-name": name(n) });
            pod
        };
        let storage = json!({ "storage": "10Gi" });
        let claim = |n| {
            stored(
                &format!("data-c-{n}"),
                json!({ "spec": { "resources": { "requests": storage } }, "status": { "capacity": storage } }),
            )
        };
        match path.split("/shop/").nth(1).unwrap().split('?').next().unwrap() {
            "statefulsets" => json!({ "items": [set] }),
            "statefulsets/c" => sent,
            "controllerrevisions/first" => json!({ "data": set }),
            "pods" => json!({ "items": (0..size).map(pod).collect::<Value>() }),
            "persistentvolumeclaims" => json!({ "items": (0..size).map(claim).collect::<Value>() }),
            "configmaps/c-pilots" => stored("c-pilots", json!({ "data": { "record": json!(record).to_string() } })),
            "cassandraclusters/c" => document.clone(),
            other => panic!("unexpected request for {other}"),
        }
    })
}

async fn cluster(size: u32, kept: Option<Kept>) -> (Cluster, Snapshot) {
    let mut state = sample::healthy();
    let model = state.members[0].clone();
    let ring = RingMember::in_order(
        (0..size)
            .map(|n| RingMember { identity: member(n).identity, status: RingStatus::Normal, up: Some(true) })
            .collect(),
    );
    let pilot = |n| {
        let mut report = sample::report(0);
        (report.about.pod, report.about.claim, report.ring) =
            (Uid::new(name(n).as_str()), Some(member(n).claim), Some(ring.clone()));
        report.about.cluster = Some(ClusterId::new("k"));
        report.jobs = protocol::job::JobsReport { supported: vec![JobKind::Cleanup], ..Default::default() };
        let version = || Some("5.0.9".to_owned());
        (report.database.identity, report.database.version, report.database.replication) =
            (Some(member(n).identity), version(), Some(3));
        report.database.versions = Versions { program: version(), last: version(), readable_from: version() };
        MemberState { name: name(n), report: Some(report.into()), ..model.clone() }
    };
    (state.cluster, state.members) = (None, (0..size).map(pilot).collect());
    let cluster = Cluster::find(api(size, kept), "shop".to_owned(), None).await.unwrap();
    let mut state = PilotState::from(state);
    let health = MemberHealth { single_replicas: Some(false), start_gate: Some(true), ..MemberHealth::default() };
    state.writes.members = (0..size).map(|n| (name(n), health.clone())).collect();
    let snapshot = Snapshot::read(&cluster, state).await.unwrap();
    (cluster, snapshot)
}

async fn scaled(from: u32, to: u32, kept: Option<Kept>) -> Forecast {
    let (_, mut snapshot) = cluster(from, kept).await;
    snapshot.scale(to).unwrap();
    forecast::run(snapshot, Policy::default(), show_progress).unwrap()
}

async fn applied(file: &str, kept: Option<Kept>) -> anyhow::Result<Forecast> {
    let (cluster, mut snapshot) = cluster(3, kept).await;
    let policy = snapshot.apply_file(&cluster, file, "test").await?;
    Ok(forecast::run(snapshot, policy.unwrap(), show_progress)?)
}

/// The steps apart from updates of StatefulSets, and then the rules that block.
fn summary(forecast: &Forecast) -> String {
    let steps = forecast.steps.iter().filter(|step| step.action != Action::UpdateStatefulSet);
    let steps = steps.map(|step| format!("{:?} {}", step.action, step.subject));
    steps.chain(forecast.blocked.iter().map(|reason| reason.rule.word().to_owned())).collect::<Vec<_>>().join(", ")
}

#[tokio::test]
async fn scaling_lists_joins_cleanups_and_decommissions_in_order() {
    assert_eq!(summary(&scaled(3, 4, None).await), "Join c-3, Cleanup c-0, Cleanup c-1, Cleanup c-2, Cleanup c-3");
    assert_eq!(summary(&scaled(4, 3, None).await), "Terminate c-3, Decommission c-3");
    assert_eq!(summary(&scaled(5, 3, Some(Kept::Object)).await), "Decommission c-4, Decommission c-3");
    assert_eq!(summary(&scaled(3, 0, None).await), "Terminate c-2, Terminate c-1, Terminate c-0");
    assert_eq!(scaled(3, 50, None).await.members_after, 50);
}

#[tokio::test]
async fn removal_of_the_last_rule_shows_the_scale_in_after_the_cooldown() {
    let (_, mut snapshot) = cluster(5, Some(Kept::Object)).await;
    snapshot.scale(3).unwrap();
    let annotations = json!({ SCALED_BY_RULE: "3 to 5", SCALED_UNDER: "an earlier policy" });
    snapshot.patch_set("c", &json!({ "metadata": { "annotations": annotations } })).unwrap();
    let forecast = forecast::run(snapshot, Policy::default(), show_progress).unwrap();
    // The request is restated under the new policy, lowered, and removed at the end.
    assert_eq!(summary(&forecast), "Rule c, Rule c, Decommission c-4, Decommission c-3, Rule c");
}

#[tokio::test]
async fn write_without_an_event_is_no_step() {
    let (_, mut snapshot) = cluster(3, None).await;
    // The coordinator silently drops the timer of an expansion that has ended.
    let timer = protocol::record::ExpansionTimer { capacity: 1 << 30, awaits_node: false, since: 1 };
    snapshot.world.record.as_mut().unwrap().record.expansions.insert(name(0), timer);
    assert_eq!(summary(&forecast::run(snapshot, Policy::default(), show_progress).unwrap()), "");
}

#[tokio::test]
async fn refused_size_shows_the_restart_that_it_would_cost() {
    let forecast = scaled(3, 2, None).await;
    assert_eq!(summary(&forecast), "Terminate c-2, Restart c-2, ReplicasKeepHomes");
    assert!(
        render(&forecast).starts_with("c: 3 steps, 1 database restart, then blocked. Members: 3 now, 3 afterwards.\n")
    );
    assert_eq!(summary(&scaled(3, 2, Some(Kept::Object)).await), "ReplicasKeepHomes");
}

fn restarted_by_rack(mut snapshot: Snapshot) -> Forecast {
    let text =
        "{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {name: t}, spec: {rollout: {by: rack}}}";
    let policy = Policy::parse(text, "test").expect("a valid policy");
    snapshot.restart().expect("a StatefulSet");
    forecast::run(snapshot, policy, show_progress).expect("a plan")
}

#[tokio::test]
async fn rollout_by_rack_takes_one_member_and_then_whole_racks() {
    let (_, mut snapshot) = cluster(9, None).await;
    for ordinal in 0..9 {
        let placement = Placement { rack: format!("r{}", ordinal % 3), obstacle: None };
        snapshot.world.health.get_mut(&name(ordinal)).unwrap().placement = Some(placement);
    }
    let forecast = restarted_by_rack(snapshot);
    let order = [8, 7, 4, 1, 6, 3, 0, 5, 2].map(|ordinal| format!("Restart c-{ordinal}"));
    assert_eq!(summary(&forecast), order.join(", "));
    let text = render(&forecast);
    assert!(text.contains("restart c-8 to apply the new pod template\n"), "{text}");
    assert!(text.contains("restart c-4 to apply the new pod template, together with 2 more of rack r1\n"), "{text}");
    assert!(text.contains("first tried on one member"), "{text}");
    assert!(!text.contains("cannot tell"), "{text}");
}

#[tokio::test]
async fn rollout_by_rack_says_why_a_rack_goes_one_by_one() {
    let (_, mut snapshot) = cluster(6, None).await;
    for ordinal in 0..6 {
        let obstacle = (ordinal % 3 == 1).then(|| "index solo has no other copy".to_owned());
        let placement = Placement { rack: format!("r{}", ordinal % 3), obstacle };
        snapshot.world.health.get_mut(&name(ordinal)).unwrap().placement = Some(placement);
    }
    let text = render(&restarted_by_rack(snapshot));
    assert_eq!(text.matches("a member restarts alone: index solo has no other copy").count(), 1, "{text}");
}

#[tokio::test]
async fn rollout_by_rack_says_if_the_racks_are_unknown() {
    let (_, snapshot) = cluster(3, None).await;
    let text = render(&restarted_by_rack(snapshot));
    assert!(text.contains("the plan cannot tell which members go together"), "{text}");
}

#[tokio::test]
async fn member_that_is_down_blocks_a_join() {
    let (_, mut snapshot) = cluster(3, None).await;
    snapshot.report(&name(1)).unwrap().database.phase = DatabasePhase::CrashLooping;
    snapshot.scale(4).unwrap();
    assert_eq!(summary(&forecast::run(snapshot, Policy::default(), show_progress).unwrap()), "AllServing");
}

#[tokio::test]
async fn spare_takes_over_after_the_repairs() {
    let (_, mut snapshot) = cluster(3, None).await;
    snapshot.world.pilots.get_mut(&name(1)).unwrap().liveness = protocol::view::Liveness::Silent;
    snapshot.world.record.as_mut().unwrap().record.gated_members = GatedMembers([member(1).identity].into());
    let line = |n| RingMember { identity: member(n).identity, status: RingStatus::Normal, up: Some(n != 1) };
    for n in [0, 2] {
        let report = snapshot.report(&name(n)).unwrap();
        report.ring = Some(RingMember::in_order((0..3).map(line).collect()));
        report.jobs.supported.push(JobKind::Repair);
    }
    let policy = Policy::parse(
        "{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {name: t}, spec: {replace: {after: 30s}}}",
        "test",
    )
    .unwrap();
    let forecast = forecast::run(snapshot, policy, show_progress).unwrap();
    let steps = "Wait c-1, Maintain c-0, Maintain c-2, Decommission c-1, Replace c-3";
    assert!(summary(&forecast).starts_with(steps) && forecast.blocked.is_empty(), "{}", render(&forecast));
}

#[tokio::test]
async fn spec_changes_restart_databases_only_if_they_must() {
    let same = resource("members: 3");
    let rule = "{name: more, when: cluster.members < 9, add: 1}";
    for (file, expected) in [
        (same.clone(), ""),
        (same.replace("pilot:1", "pilot:2"), "UpdatePilot c-2, UpdatePilot c-1, UpdatePilot c-0"),
        (resource("members: 3, grace: 20m"), "Restart c-2, Restart c-1, Restart c-0"),
        (
            resource("members: 3, grace: 20m, policy: {windows: {schedule: '0 0 29 2 *', duration: 1m}}"),
            "Wait c, Restart c-2, Restart c-1, Restart c-0",
        ),
        (
            resource(&format!("members: 3, policy: {{scale: {{rules: [{rule}]}}}}")),
            "Rule rule more, Join c-3, Cleanup c-0, Cleanup c-1, Cleanup c-2, Cleanup c-3",
        ),
    ] {
        // `kubectl apply` has not recorded this StatefulSet, so rules may scale it.
        for kept in [None, Some(Kept::Object)] {
            assert_eq!(summary(&applied(&file, kept).await.unwrap()), expected, "{file}");
        }
    }
    let larger = applied(&same.replace("10Gi", "20Gi"), None).await.unwrap();
    assert_eq!(larger.steps.iter().map(|step| step.action).collect::<Vec<_>>(), [Action::ExpandVolume; 3]);
}

#[tokio::test]
async fn values_are_planned_like_the_resource() {
    let values = |fields: &str| {
        format!(
            "{{database: cassandra, secure: false, spread: {{nodes: preferred}}, pilot: {{image: 'pilot:1'}}, \
             storage: {{size: 10Gi}}, resources: {{limits: {{memory: 8Gi}}}}, monitoring: {{podMonitor: true}}, {fields}}}"
        )
    };
    let join = "Join c-3, Cleanup c-0, Cleanup c-1, Cleanup c-2, Cleanup c-3";
    for (fields, expected) in [
        ("followMembers: false", ""),
        ("followMembers: false, grace: 20m", "Restart c-2, Restart c-1, Restart c-0"),
        ("followMembers: true, members: 3", ""),
        ("followMembers: true, members: 4", join),
        // The cluster has not had this default so far.
        ("members: 4", "DefaultsKept"),
    ] {
        assert_eq!(summary(&applied(&values(fields), None).await.unwrap()), expected, "{fields}");
    }
}

#[tokio::test]
async fn change_of_the_retention_is_no_step() {
    let (_, mut snapshot) = cluster(3, None).await;
    for ordinal in 0..3 {
        snapshot.report(&name(ordinal)).unwrap().jobs.backup = Some(Default::default());
    }
    let text =
        "{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {name: t}, spec: {backup: {keepFor: 14d}}}";
    let forecast = forecast::run(snapshot, Policy::parse(text, "test").unwrap(), show_progress).unwrap();
    assert_eq!(summary(&forecast), "");
}

#[tokio::test]
async fn new_rack_is_created_and_its_members_join() {
    let file = resource("members: 5, racks: [{name: rack1, zone: a}, {name: b, zone: b}]");
    let forecast = applied(&file, Some(Kept::Object)).await.unwrap();
    assert!(summary(&forecast).starts_with("Join c-b-0, Join c-b-1, Restart c-2"), "{}", render(&forecast));
    assert_eq!((forecast.members_after, forecast.blocked), (5, Vec::new()));
}

#[tokio::test]
async fn downgrade_stops_at_the_first_member() {
    let forecast = applied(&resource("members: 3, version: 4.1.10"), None).await.unwrap();
    assert_eq!((forecast.steps.len(), forecast.blocked[0].rule), (1, Rule::VersionFits), "{}", render(&forecast));
    assert!(render(&forecast).contains("c-2 is blocked from starting"), "{}", render(&forecast));
}

#[tokio::test]
async fn file_of_another_cluster_is_refused() {
    let error = applied(&resource("members: 3").replace("name: c", "name: other"), None).await.unwrap_err();
    assert!(format!("{error:#}").contains("describes other, not c"), "{error:#}");
}

#[tokio::test]
async fn database_without_rules_of_its_own_is_drained_before_its_decommission() {
    static LEDGER: DatabaseTraits = DatabaseTraits::neutral("ledger");
    let (_, mut snapshot) = cluster(4, Some(Kept::Object)).await;
    let report = AdminReport { due: vec![Goal::Drain], available: Some(true), voter: true, ..AdminReport::default() };
    snapshot.world.traits = &LEDGER;
    snapshot.world.admin = snapshot.world.pilots.keys().map(|name| (name.clone(), report.clone().into())).collect();
    snapshot.scale(2).unwrap();
    let head = "apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: { name: t }";
    let policy = Policy::parse(&format!("{head}\nspec: {{ scale: {{ bounds: {{ min: 2 }} }} }}"), "test").unwrap();
    let forecast = forecast::run(snapshot, policy, show_progress).unwrap();
    assert_eq!(summary(&forecast), "Drain c-3, Decommission c-3, Drain c-2, Decommission c-2");
    assert!(render(&forecast).contains("move the data of c-3 to the other members"), "{}", render(&forecast));
}

/// Three voters with the leader c-0, each of which reports this maintenance as due.
async fn voters(due: &[Maintenance]) -> Snapshot {
    let (_, mut snapshot) = cluster(3, Some(Kept::Object)).await;
    snapshot.world.traits = &policies::database::etcd::TRAITS;
    for ordinal in 0..3 {
        let report = AdminReport {
            role: Some(if ordinal == 0 { MemberRole::Primary } else { MemberRole::Secondary }),
            lag: (ordinal > 0).then(|| Lag::new(0, true)),
            term: Some(1),
            available: Some(true),
            voter: true,
            maintenance: due.to_vec(),
            ..AdminReport::default()
        };
        snapshot.world.admin.insert(name(ordinal), report.into());
        let pilot = snapshot.world.pilots.get_mut(&name(ordinal)).unwrap();
        std::sync::Arc::make_mut(&mut pilot.report).database.dispensable = Some(true);
    }
    snapshot
}

#[tokio::test]
async fn maintenance_is_planned_once_and_blocks_the_primary_last() {
    for (scope, expected) in [
        (MaintenanceScope::Cluster, "Maintain c-0"),
        (MaintenanceScope::Blocking, "Maintain c-1, Maintain c-2, Switchover c-0, Maintain c-0"),
    ] {
        let snapshot = voters(&[Maintenance::new("tidy", scope, "tidying")]).await;
        assert_eq!(summary(&forecast::run(snapshot, Policy::default(), show_progress).unwrap()), expected);
    }
}
