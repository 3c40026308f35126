//! The Role that is printed allows exactly the requests that are sent.

#![allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]

use super::call::{Call, EventContent, LeaseContent};
use super::translate::{HttpCall, Names, encode};
use bootstrap::database::cassandra::PROFILE;
use bootstrap::rights::Access;
use policies::plan::ClaimMarks;
use policies::world::{
    DocumentStatus, GivenImage, Kept, ObjectRead, Owned, PilotStatus, Question, ResourceVersion, Size, Target,
};
use protocol::database::DatabasePhase;
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, Generation, PilotName, Uid};
use protocol::record::ClusterState;
use protocol::time::Millis;
use serde_json::json;
use std::collections::BTreeSet;

pub(super) fn names() -> Names {
    Names {
        namespace: "shop".into(),
        set: "orders".into(),
        claim_template: "data".into(),
        pod: PilotName::parse("orders-1").unwrap(),
    }
}

pub(super) fn target(name: &str) -> Target {
    let read =
        ObjectRead { name: name.into(), uid: Uid::new("u"), version: ResourceVersion("7".into()), stamp: Epoch::NONE };
    read.target(Epoch(3)).unwrap()
}

pub(super) fn lease() -> LeaseContent {
    LeaseContent { holder: None, epoch: Epoch(3), cluster: None, duration: Millis(10_000), transitions: 0 }
}

pub(super) fn record() -> ClusterState {
    serde_json::from_value(serde_json::json!({
        "cluster": "c", "epoch": 3, "roster": [], "roster_revision": 0, "members": {}, "next_operation": 1,
    }))
    .expect("a record")
}

/// One of each. That none is left out is told by the test: every access is met.
fn calls() -> Vec<Call> {
    let marks = ClaimMarks { cluster: ClusterId::new("c"), identity: None, retired: false };
    let event =
        EventContent { reason: "Joined".into(), note: "n".into(), warning: false, unique: "3-1".into(), set: None };
    let status = DocumentStatus {
        observed_generation: 1,
        members: 3,
        serving: 3,
        coordinator: None,
        operation: None,
        conditions: vec![],
        search: None,
    };
    let tells = |read| Call::TellPilot {
        read,
        name: PilotName::parse("orders-1").expect("valid"),
        pod: Uid::new("u"),
        status: Box::new(PilotStatus {
            set: "orders".into(),
            heard: false,
            database: DatabasePhase::Unknown,
            coordinates: false,
            identity: None,
            version: None,
        }),
    };
    vec![
        Call::GetLease,
        Call::CreateLease(lease()),
        Call::ReplaceLease { uid: Uid::new("u"), version: ResourceVersion("7".into()), content: lease() },
        Call::GetRecord,
        Call::CreateRecord(Box::new(record())),
        Call::ReplaceRecord(target("orders-pilots"), Box::new(record())),
        Call::GetSet,
        Call::ListSets,
        Call::Make(Owned::Rack("orders-b".into()), json!({})),
        Call::Correct(Owned::Rack("orders-b".into()), target("orders-b"), json!({})),
        Call::GetOwned(Owned::Service("orders-members".into())),
        Call::Make(Owned::Service("orders-members".into()), json!({})),
        Call::Correct(Owned::Service("orders-members".into()), target("orders-members"), json!({})),
        Call::GetOwned(Owned::Budget("orders".into())),
        Call::Make(Owned::Budget("orders".into()), json!({})),
        Call::Correct(Owned::Budget("orders".into()), target("orders"), json!({})),
        Call::GetRevision("orders-1".into()),
        Call::StampSet(target("orders")),
        Call::Scale(target("orders"), Size { now: 6, wanted: 3 }),
        Call::ListPods,
        Call::ListClaims,
        Call::MarkClaim(target("data-orders-1"), marks),
        Call::StampPod(target("orders-1")),
        Call::LabelPod { pod: target("orders-1"), label: None },
        Call::AnnotatePod { pod: target("orders-1"), name: "note", value: None },
        Call::EvictPod(target("orders-1")),
        Call::GiveImage {
            pod: target("orders-1"),
            image: GivenImage { image: "pilot:2".into(), life: Generation(0) },
            native: true,
        },
        Call::GetOwnPod,
        Call::GetOwnClaim,
        Call::GetDocument(Kept::Object),
        Call::TellDocument(Kept::Object, target("orders"), Box::new(status.clone())),
        Call::GetDocument(Kept::ConfigMap),
        Call::TellDocument(Kept::ConfigMap, target("orders-cluster"), Box::new(status)),
        Call::ListPilots,
        tells(None),
        tells(Some(target("orders-1"))),
        Call::PostEvent(event),
        Call::GetOutside(Question::Volume("pv-1".into())),
        Call::GetOutside(Question::Node("worker-3".into())),
    ]
}

/// A request as the API server's authoriser sees it: verb, group, resource with its subresource, object.
fn attributes(call: &HttpCall) -> (&'static str, String, String, Option<String>) {
    let path = call.path.split('?').next().unwrap_or_default();
    let parts: Vec<&str> = path.trim_start_matches('/').split('/').collect();
    let (group, rest) = match parts.as_slice() {
        ["api", "v1", "namespaces", "shop", rest @ ..] => ("", rest),
        ["apis", group, _, "namespaces", "shop", rest @ ..] => (*group, rest),
        ["api", "v1", rest @ ..] if matches!(rest, ["persistentvolumes" | "nodes", _]) => ("", rest),
        other => panic!("not in the namespace: {other:?}"),
    };
    let (resource, object) = match rest {
        [kind] => ((*kind).to_owned(), None),
        [kind, name] => ((*kind).to_owned(), Some((*name).to_owned())),
        [kind, name, sub] => (format!("{kind}/{sub}"), Some((*name).to_owned())),
        other => panic!("{other:?}"),
    };
    let verb = match (call.method, &object) {
        ("GET", None) => "list",
        ("GET", Some(_)) => "get",
        ("POST", _) => "create",
        ("PUT", _) => "update",
        // Of what is not there, and beside `patch`.
        ("PATCH", _) if call.content_type.contains("apply") => "create",
        ("PATCH", _) => "patch",
        other => panic!("{other:?}"),
    };
    (verb, group.to_owned(), resource, object)
}

#[test]
fn each_request_is_what_its_rule_allows() {
    for call in calls() {
        let right = call.access().right();
        let (verb, group, resource, object) =
            attributes(&encode(&PROFILE, &names(), &call, "2026-01-01T00:00:00Z").unwrap());
        assert_eq!(
            (verb, group.as_str(), resource.as_str()),
            (right.verb, right.rule.group(), right.rule.resource(&PROFILE))
        );
        let only = right.rule.objects("orders");
        assert!(only.is_empty() || object.is_some_and(|object| only.contains(&object)), "{call:?}");
    }
}

#[test]
fn call_knows_whether_it_writes_or_lists() {
    for call in calls() {
        let (verb, ..) = attributes(&encode(&PROFILE, &names(), &call, "2026-01-01T00:00:00Z").unwrap());
        assert_eq!(call.is_write(), !["get", "list"].contains(&verb), "{call:?}");
        assert_eq!(call.is_list(), verb == "list", "{call:?}");
    }
}

#[test]
fn every_access_that_the_role_allows_is_one_that_a_call_needs() {
    let needed: BTreeSet<Access> = calls().iter().map(Call::access).collect();
    assert_eq!(needed, Access::ALL.into_iter().collect());
}
