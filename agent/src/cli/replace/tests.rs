use super::plan::{Observed, plan};
use super::voters::Risk;
use crate::http::sample::{name, state};
use protocol::admin::AdminReport;
use protocol::database::{DatabasePhase, RingMember, RingStatus};
use protocol::datacenter::{DatacenterReport, NodeCounts, OtherDatacenter};
use protocol::factors::RecordedFactors;
use protocol::id::DatabaseIdentity;
use protocol::job::replication::{ChangeStage, FactorStep, ReplicationChange};
use protocol::report::Report;
use protocol::view::Liveness;
use serde_json::{Value, json};
use std::sync::Arc;

fn object(name: &str, uid: &str) -> Value {
    json!({ "metadata": { "name": name, "uid": uid } })
}

/// Three members, of which orders-2 is on a dead node.
fn dead_node() -> Observed {
    let member = |n: u32| json!({ "claim": format!("claim-{n}"), "identity": format!("id-{n}") });
    let record = json!({
        "cluster": "c", "epoch": 7, "roster": [], "roster_revision": 1, "next_operation": 7,
        "members": { "orders-0": member(0), "orders-1": member(1), "orders-2": member(2) },
    });
    let mut state = state();
    for report in state.members.iter_mut().filter_map(|member| member.report.as_mut()) {
        Arc::make_mut(report).ring = None;
    }
    Observed {
        member: name(2),
        record: serde_json::from_value(record).expect("a record"),
        state,
        admin: Default::default(),
        ring: None,
        give_up: Vec::new(),
        pod: Some(object("orders-2", "pod")),
        claims: vec![object("data-orders-2", "claim-2"), object("commitlog-orders-2", "log")],
        node_is_down: true,
        can_recover: false,
    }
}

fn peer(observed: &mut Observed) -> &mut Report {
    Arc::make_mut(observed.state.members[0].report.as_mut().expect("a report"))
}

fn request_approval(observed: &mut Observed, operation: &str) {
    let approval = json!({ "operation": operation, "claim": "data-orders-2" });
    let condition = json!({ "type": "DataLost", "status": true, "reason": "", "message": "", "approval": approval });
    observed.record.say(serde_json::from_value(condition).expect("a condition"));
}

fn deletions(change: impl FnOnce(&mut Observed)) -> Result<Vec<(String, bool)>, String> {
    let mut observed = dead_node();
    change(&mut observed);
    let plan = plan(&observed).map_err(|error| format!("{error:#}"))?.expect("not yet running");
    Ok(plan.deletions.into_iter().map(|deletion| (deletion.resource, deletion.force)).collect())
}

#[test]
fn all_pvcs_are_deleted_and_the_pod_is_forced_only_on_a_dead_node() {
    for is_down in [true, false] {
        let expected = vec![
            ("persistentvolumeclaims/commitlog-orders-2".to_owned(), false),
            ("persistentvolumeclaims/data-orders-2".to_owned(), false),
            ("pods/orders-2".to_owned(), is_down),
        ];
        assert_eq!(deletions(|observed| observed.node_is_down = is_down), Ok(expected));
    }
}

/// The message of `DatabaseCrashing` advises `pilot replace` if the others serve, and a new cluster otherwise.
#[test]
fn crashing_member_is_replaced_only_while_others_have_the_data() {
    let mut observed = Observed { state: crate::http::sample::healthy(), can_recover: true, ..dead_node() };
    for (ordinal, member) in observed.state.members.iter_mut().enumerate() {
        let report = Arc::make_mut(member.report.as_mut().expect("a report"));
        report.ring = None;
        let mut admin = AdminReport::default();
        if ordinal == 2 {
            report.database.phase = DatabasePhase::Stopped;
            admin
                .conditions
                .insert(policies::reconcile::conditions::DATABASE_CRASHING.to_owned(), "it was removed".to_owned());
        } else {
            admin.voter = true;
            admin.available = Some(true);
        }
        observed.admin.insert(member.name.clone(), Arc::new(admin));
    }
    assert_eq!(plan(&observed).expect("a plan").expect("not yet running").risk, Risk::Redundancy);

    observed.record.members.retain(|member, _| *member == name(2));
    let refusal = plan(&observed).expect_err("it has the last copy").to_string();
    assert!(refusal.contains("new cluster"), "{refusal}");
}

#[test]
fn member_that_was_retired_while_down_gets_a_new_volume() {
    let retire = |operation: &'static str| {
        move |observed: &mut Observed| {
            let retirement = json!({ "name": "orders-2", "claim": "claim-2", "operation": operation });
            let retirement = serde_json::from_value(retirement).expect("a retirement");
            observed.record.members.remove(&name(2));
            observed.record.retired.insert(DatabaseIdentity::new("id-2"), retirement);
        }
    };
    assert_eq!(deletions(retire("6-retire-orders-2")), deletions(|_| ()));
    assert!(deletions(retire("6-leave-orders-2")).is_err_and(|error| error.contains("not a member")));
}

#[test]
fn nothing_is_deleted_if_the_volume_is_already_new_or_empty() {
    assert_eq!(deletions(|observed| observed.claims[0] = object("data-orders-2", "new")), Ok(vec![]));
    assert_eq!(deletions(|observed| request_approval(observed, "7-repair-and-replace-orders-2")), Ok(vec![]));
}

#[test]
fn other_datacenter_can_stop_a_deletion_or_add_a_warning() {
    let beside = |listed: bool, nodes: NodeCounts| {
        let report = DatacenterReport {
            others: vec![OtherDatacenter::new("dc1", listed, nodes)],
            ..DatacenterReport::default()
        };
        let admin = AdminReport { datacenters: Some(report), ..AdminReport::default() };
        let mut observed = dead_node();
        observed.admin.insert(name(0), Arc::new(admin));
        let planned = plan(&observed).map_err(|error| format!("{error:#}"));
        planned.map(|plan| plan.expect("not yet running").describe("shop"))
    };
    let mut nodes = NodeCounts::new(3, 0);
    assert!(!beside(true, nodes).expect("allowed").contains("topology lock"));
    assert!(beside(false, nodes).expect_err("unlisted").contains("add dc1 to `ring.datacenters`"));
    nodes.joining = 1;
    assert!(beside(true, nodes).expect_err("changing").contains("dc1 is joining"));
    let mut cut_off = NodeCounts::new(0, 3);
    cut_off.leaving = 1;
    assert!(beside(true, cut_off).expect("allowed").contains("without the topology lock"));
    assert_eq!(deletions(|observed| request_approval(observed, "7-isolated-repair-and-replace-orders-2")), Ok(vec![]));
}

#[test]
fn unsafe_replacement_is_refused_with_the_reason() {
    let refused = |expected: &str, change: fn(&mut Observed)| {
        let error = deletions(change).expect_err(expected);
        assert!(error.contains(expected), "{error}");
    };
    refused("not a member", |o| o.member = name(3));
    refused("is serving", |o| o.state.members[2].liveness = Liveness::Live);
    refused("orders-0 still sees", |o| {
        let entry = RingMember { identity: DatabaseIdentity::new("id-2"), status: RingStatus::Normal, up: Some(true) };
        peer(o).ring = Some(RingMember::in_order(vec![entry]));
    });
    refused("host ID other, which is not", |o| {
        let entry = RingMember { identity: DatabaseIdentity::new("other"), status: RingStatus::Normal, up: Some(true) };
        peer(o).ring = Some(RingMember::in_order(vec![entry]));
    });
    refused("pilot resume", |o| {
        let paused = json!({ "type": "Paused", "status": true, "reason": "", "message": "" });
        o.record.say(serde_json::from_value(paused).expect("a condition"));
    });
    refused("orders-0 is not serving", |o| o.state.members[0].liveness = Liveness::Silent);
    refused("orders-0 is not serving", |o| peer(o).database.phase = DatabasePhase::Starting);
    refused("second replica", |o| peer(o).database.unreplicated = true);
    refused("no manager", |o| {
        peer(o).database.search = Some(Box::default());
        o.state.members[0].database = Some(peer(o).database.clone());
    });
    refused("only member", |o| o.record.members.retain(|member, _| *member == name(2)));
    refused("on its own", |o| request_approval(o, "7-repair-and-replace-orders-1+orders-2"));
    refused("on its own", |o| request_approval(o, "7-start-orders-2"));
}

#[test]
fn nothing_is_deleted_until_a_step_to_two_replicas_is_repaired() {
    for (from, to, stage, is_refused) in [
        (1, 2, ChangeStage::Alter, true),
        (1, 2, ChangeStage::RepairAfter, true),
        (3, 2, ChangeStage::RepairAfter, true),
        (3, 2, ChangeStage::RepairBefore, false),
        (2, 3, ChangeStage::RepairAfter, false),
    ] {
        let change = ReplicationChange::new(FactorStep::new("shop", from, to), stage);
        let result = deletions(|observed| observed.record.jobs.replication_change = Some(change));
        let reason = format!("factor of shop from {from} to {to} has not finished");
        assert_eq!(result.as_ref().is_err_and(|error| error.contains(&reason)), is_refused, "{result:?}");
        assert_eq!(result.is_err(), is_refused);
    }
}

/// The member is dead, and its peers have `shop` with this factor.
fn with_keyspace(recorded: Option<u32>, present: u32) -> Observed {
    let mut observed = dead_node();
    let keyspaces = json!([
        { "name": "shop", "replicas": { "dc1": present } },
        { "name": "elsewhere", "replicas": { "dc2": 1 } },
        { "name": "system_auth", "system": true, "simpleFactor": 1 },
    ]);
    observed.ring = serde_json::from_value(json!({ "datacenter": "dc1", "keyspaces": keyspaces })).expect("details");
    if let Some(factor) = recorded {
        let factors = [("shop".to_owned(), factor)].into();
        observed.record.replication_factors = Some(RecordedFactors { factors, ..RecordedFactors::default() });
    }
    observed
}

#[test]
fn only_copy_is_deleted_only_if_its_keyspace_is_given_up() {
    for (recorded, present, reason) in [
        (Some(1), 1, "shop has one replica"),
        (Some(1), 3, "factor of shop from 1 to 3 has not finished"),
        (None, 3, "shop has not been repaired since"),
    ] {
        let mut observed = with_keyspace(recorded, present);
        observed.give_up = vec!["other".to_owned()];
        let refusal = plan(&observed).expect_err(reason).to_string();
        assert!(refusal.contains(reason) && refusal.ends_with("--give-up shop"), "{refusal}");
        observed.give_up = vec!["shop".to_owned()];
        let plan = plan(&observed).expect("given up").expect("not yet running");
        assert!(plan.describe("shop").contains("Rows of shop that only this member has will be lost"));
    }
    assert!(plan(&with_keyspace(Some(3), 3)).is_ok());
}

#[test]
fn nothing_is_deleted_while_no_member_lists_its_keyspaces() {
    let refusal = deletions(|observed| peer(observed).jobs.facts = Some(Default::default())).expect_err("unknown");
    assert!(refusal.contains("no member has listed its replication factors"), "{refusal}");
}

/// The risk of the plan for a database of voters, after each listed member has sent its report.
fn risk(reports: &[(usize, Value)], change: fn(&mut Observed)) -> Result<Risk, String> {
    let mut observed = Observed { can_recover: true, ..dead_node() };
    for (ordinal, report) in reports {
        let report: AdminReport = serde_json::from_value(report.clone()).expect("a report");
        observed.admin.insert(name(*ordinal), Arc::new(report));
    }
    change(&mut observed);
    Ok(plan(&observed).map_err(|error| format!("{error:#}"))?.expect("not yet running").risk)
}

#[test]
fn voter_is_given_up_without_a_majority_only_if_another_survives() {
    let (serving, survivor) = (json!({ "available": true }), json!({ "position": 9 }));
    assert_eq!(risk(&[(0, serving.clone()), (1, serving)], |_| {}), Ok(Risk::Redundancy));
    assert_eq!(risk(&[(0, survivor)], |_| {}), Ok(Risk::AcknowledgedWrites));
    let error = risk(&[], |_| {}).expect_err("no survivor");
    assert!(error.contains("last copy"), "{error}");
    let error = risk(&[(0, json!({ "position": 0 }))], |_| {}).expect_err("a survivor without data");
    assert!(error.contains("last copy"), "{error}");
}

#[test]
fn member_of_a_group_is_given_up_beside_a_shrunken_group_or_a_survivor() {
    let group = json!({ "standing": "active", "last": { "generation": 1, "lineage": 7 } });
    assert_eq!(risk(&[(0, json!({ "available": true, "group": group }))], |_| {}), Ok(Risk::LastCopies));
    assert_eq!(risk(&[(0, json!({ "group": { "standing": "outside" } }))], |_| {}), Ok(Risk::AcknowledgedWrites));
}

#[test]
fn serving_voter_is_replaced_only_if_its_data_differs() {
    let is_up: fn(&mut Observed) = |observed| observed.state.members[2].liveness = Liveness::Live;
    let naming = |member: &str| {
        let conditions = json!({ "UnsupportedTables": "these lack a key: orders-2" });
        let report = json!({ "available": true, "inconsistentMembers": [member], "conditions": conditions });
        [(0, report), (1, json!({ "available": true }))]
    };
    assert_eq!(risk(&naming("orders-2"), is_up), Ok(Risk::Redundancy));
    let error = risk(&naming("orders-20"), is_up).expect_err("it is healthy");
    assert!(error.contains("is serving"), "{error}");
}
