use super::pods::{LIMIT_RANGER, POD_NAME, TOKEN, sidecar, stuck, template};
use super::*;
use crate::kubernetes::call::EventContent;
use crate::kubernetes::rights_tests::{lease, names, record, target};
use bootstrap::database::cassandra::PROFILE;
use bootstrap::pod::RESTARTED;
use policies::plan::ClaimMarks;
use policies::world::amounts::{Amount, Amounts, MEMORY_LOWERED};
use policies::world::{Finding, GivenImage, Question, Size, StatusCondition, Truth};
use protocol::id::Generation;
use protocol::primary::{ROLE_LABEL, RoleLabel};
use serde_json::json;

/// A template as the API server answers with it.
fn offered() -> Value {
    json!({
        "metadata": { "labels": { "app": "db" }, "annotations": { "checksum/config": "1" } },
        "spec": {
            "nodeSelector": { "disk": "ssd" },
            "tolerations": [{ "key": "db", "operator": "Exists" }],
            "volumes": [{ "name": "tmp", "emptyDir": {} }],
            "terminationGracePeriodSeconds": 300,
            "initContainers": [{ "name": "pilot", "image": "pilot:1", "restartPolicy": "Always" }],
            "containers": [{ "name": "database", "image": "db:1" }],
        },
    })
}

/// A pod of it, with what admission, the set's controller and the scheduler add.
fn pod() -> Value {
    let mut pod = offered();
    pod["metadata"]["labels"]["controller-revision-hash"] = json!("db-1");
    pod["metadata"]["annotations"][EPOCH] = json!("3");
    pod["spec"]["nodeName"] = json!("n1");
    pod["spec"]["priority"] = json!(0);
    let late = json!({ "key": "node.kubernetes.io/not-ready", "operator": "Exists", "tolerationSeconds": 300 });
    pod["spec"]["tolerations"].as_array_mut().expect("a list").push(late);
    let token = json!({ "name": "kube-api-access-x", "projected": {} });
    pod["spec"]["volumes"].as_array_mut().expect("a list").push(token);
    pod
}

fn fits(offered: &Value) -> bool {
    let (wanted, made) = (template(offered), template(&pod()));
    wanted.containers == made.containers && wanted.restarted == made.restarted && wanted.pieces.is_subset(&made.pieces)
}

#[test]
fn a_pod_has_all_that_its_template_says_whatever_was_added_to_it() {
    assert!(fits(&offered()));
}

#[test]
fn what_admission_gives_a_container_is_no_change_of_its_template_and_what_a_user_gives_it_is() {
    let of = |resources: Value, annotations: Value| {
        let mut pod = offered();
        pod["spec"]["containers"][0]["resources"] = resources;
        pod["metadata"]["annotations"] = annotations;
        template(&pod).containers
    };
    let limited = of(json!({ "limits": { "memory": "8Gi" } }), json!({}));
    for (written, made) in [
        (
            json!({ "limits": { "memory": "8Gi" } }),
            json!({ "limits": { "memory": "8Gi" }, "requests": { "memory": "8Gi" } }),
        ),
        (
            json!({ "limits": { "cpu": "4", "memory": "8Gi" } }),
            json!({ "limits": { "cpu": "4", "memory": "8Gi" }, "requests": { "cpu": "4", "memory": "8Gi" } }),
        ),
        (
            json!({ "limits": { "memory": "8Gi" }, "requests": { "cpu": "1" } }),
            json!({ "limits": { "memory": "8Gi" }, "requests": { "cpu": "1", "memory": "8Gi" } }),
        ),
    ] {
        assert_eq!(of(written, json!({})), of(made, json!({})), "a pod asks for what it is limited to");
    }
    let ranged = json!({
        "limits": { "memory": "8Gi", "cpu": "2" }, "requests": { "memory": "8Gi", "cpu": "1", "ephemeral-storage": "1Gi" }
    });
    let said = "LimitRanger plugin set: cpu, ephemeral-storage request for container database; cpu limit for container database";
    assert_eq!(limited, of(ranged.clone(), json!({ LIMIT_RANGER: said })));
    let of_another = said.replace("container database", "container metrics");
    for (case, other) in [
        ("a user gives it", of(ranged.clone(), json!({}))),
        ("another container was given it", of(ranged, json!({ LIMIT_RANGER: of_another }))),
        ("it has less", of(json!({ "limits": { "memory": "4Gi" } }), json!({}))),
        ("it has no limit", of(json!({}), json!({}))),
    ] {
        assert_ne!(limited, other, "{case}");
    }
}

#[test]
fn a_size_that_is_kept_is_read_with_the_one_that_is_wanted_until_a_user_sets_another() {
    let of = |size: Size| {
        let mut set = sent(&Call::Scale(target("orders"), size));
        set["metadata"]["name"] = json!("orders");
        let Answer::Set(Some(read)) = read_back(&Call::GetSet, set) else { panic!("no set") };
        read
    };
    let mut kept = of(Size { now: 6, wanted: 3 });
    assert_eq!((kept.replicas, kept.wanted()), (6, 3));
    kept.replicas = 5;
    assert_eq!(kept.wanted(), 5);
    let plain = of(Size { now: 3, wanted: 3 });
    assert_eq!((plain.noted, plain.wanted()), (None, 3));
}

#[test]
fn each_change_of_a_template_but_the_pilots_image_is_seen_in_its_pods() {
    let changes: [(&str, Value); 8] = [
        ("/metadata/labels/app", json!("other")),
        ("/metadata/annotations/checksum~1config", json!("2")),
        ("/spec/nodeSelector/disk", json!("hdd")),
        ("/spec/tolerations/0/key", json!("other")),
        ("/spec/volumes/0/emptyDir", json!({ "medium": "Memory" })),
        ("/spec/terminationGracePeriodSeconds", json!(60)),
        ("/spec/containers/0/image", json!("db:2")),
        ("/metadata/annotations", json!({ RESTARTED: "now" })),
    ];
    for (at, value) in changes {
        let mut changed = offered();
        *changed.pointer_mut(at).expect("there") = value;
        assert!(!fits(&changed), "{at}");
    }
    let mut pilot = offered();
    pilot["spec"]["initContainers"][0]["image"] = json!("pilot:2");
    assert!(fits(&pilot));
    assert_eq!(sidecar(&pilot).map(|sidecar| sidecar.image), Some("pilot:2".to_owned()));
}

#[test]
fn a_document_in_a_config_map_is_followed_and_told_in_as_an_object_is() {
    let pod = PilotName::parse("orders-0").expect("valid");
    let names = Names { namespace: "shop".into(), set: "orders".into(), claim_template: "data".into(), pod };
    let resources = json!({ "limits": { "memory": "8Gi" } });
    let (pilot, storage) = (json!({ "image": "p:1" }), json!({ "size": "1Gi" }));
    let spec = json!({ "members": 4, "image": "db:1", "pilot": pilot, "storage": storage, "resources": resources });
    let metadata = json!({ "name": "orders", "uid": "u", "resourceVersion": "7", "generation": 3 });
    let written = json!({ "apiVersion": cluster::API_VERSION, "kind": PROFILE.kind, "metadata": { "name": "orders" }, "spec": spec });
    let read = |kept, body: &Value| match decode(&names, &Call::GetDocument(kept), 200, body) {
        Ok(Answer::Document(Some(document))) => *document,
        other => panic!("{other:?}"),
    };
    let object = read(Kept::Object, &json!({ "metadata": metadata, "spec": spec }));
    let mut map = json!({ "metadata": metadata, "data": { cluster::TEXT: written.to_string() } });
    let mapped = read(Kept::ConfigMap, &map);
    assert_eq!((mapped.size, &mapped.rest, &mapped.faults), (Some(4), &object.rest, &None));

    // What is told there comes back as it was told.
    let status = DocumentStatus {
        observed_generation: 0,
        members: 4,
        serving: 3,
        coordinator: Some("orders-1".into()),
        operation: None,
        conditions: vec![],
        search: None,
    };
    let target = mapped.object.target(Epoch(9)).expect("not outranked");
    let call = Call::TellDocument(Kept::ConfigMap, target, Box::new(status.clone()));
    let sent = encode(&PROFILE, &names, &call, "2026-01-01T00:00:00Z").expect("can be written").body.expect("a patch");
    map["data"][cluster::STATUS] = sent["data"][cluster::STATUS].clone();
    assert_eq!(read(Kept::ConfigMap, &map).status, Some(status));

    map["data"][cluster::TEXT] = json!(written.to_string().replace("\"members\":4", "\"members\":\"many\""));
    let broken = read(Kept::ConfigMap, &map);
    assert_eq!(broken.size, None);
    assert!(broken.faults.is_some_and(|faults| faults.contains("spec.members")));
}

/// What is sent for a call.
fn sent(call: &Call) -> Value {
    encode(&PROFILE, &names(), call, "2026-01-01T00:00:00Z").expect("it can be written").body.expect("a body")
}

/// What is read of an object that was written so.
fn read_back(call: &Call, mut object: Value) -> Answer {
    (object["metadata"]["uid"], object["metadata"]["resourceVersion"]) = (json!("u"), json!("7"));
    object["metadata"]["name"] = json!("any");
    decode(&names(), call, 200, &object).expect("it can be read")
}

fn marks(identity: Option<&str>, retired: bool) -> ClaimMarks {
    ClaimMarks { cluster: ClusterId::new("c"), identity: identity.map(DatabaseIdentity::new), retired }
}

fn status() -> DocumentStatus {
    let condition = |kind: &str, since: Option<&str>| StatusCondition {
        kind: kind.to_owned(),
        status: Truth::True,
        reason: "Why".to_owned(),
        message: String::new(),
        observed_generation: 2,
        last_transition_time: since.map(str::to_owned),
    };
    DocumentStatus {
        observed_generation: 2,
        members: 3,
        serving: 3,
        coordinator: None,
        operation: None,
        conditions: vec![condition("Ready", Some("before")), condition("Progressing", None)],
        search: None,
    }
}

fn image() -> GivenImage {
    GivenImage { image: "pilot:2".into(), life: Generation(4) }
}

#[test]
fn a_write_lands_only_on_what_was_read_and_leaves_the_writers_epoch() {
    let (uid, version) = (Uid::new("u"), ResourceVersion("7".into()));
    for (call, stamps) in [
        (Call::ReplaceLease { uid, version, content: lease() }, true),
        (Call::ReplaceRecord(target("orders-pilots"), Box::new(record())), true),
        (Call::StampSet(target("orders")), true),
        (Call::MarkClaim(target("data-orders-1"), marks(None, false)), true),
        (Call::StampPod(target("orders-1")), true),
        (Call::GiveImage { pod: target("orders-1"), image: image(), native: true }, true),
        (Call::Scale(target("orders"), Size { now: 6, wanted: 3 }), true),
        (Call::TellDocument(Kept::Object, target("orders"), Box::new(status())), false),
        (Call::EvictPod(target("orders-1")), false),
    ] {
        let body = sent(&call);
        let aim = body.pointer("/deleteOptions/preconditions").unwrap_or(&body["metadata"]);
        assert_eq!((&aim["uid"], &aim["resourceVersion"]), (&json!("u"), &json!("7")), "{call:?}");
        assert_eq!(annotation(&body, EPOCH), stamps.then_some("3"), "{call:?}");
    }
}

#[test]
fn a_lease_and_a_record_read_as_they_were_written() {
    let held = LeaseContent {
        holder: PilotId::parse("orders-1/4"),
        cluster: Some(ClusterId::new("c")),
        transitions: 6,
        ..lease()
    };
    for content in [lease(), held] {
        let Answer::Lease(Some(read)) = read_back(&Call::GetLease, sent(&Call::CreateLease(content.clone()))) else {
            panic!("no lease")
        };
        assert_eq!(read.content, content);
    }
    let written = sent(&Call::CreateRecord(Box::new(record())));
    assert_eq!(written["metadata"]["labels"]["pilotmesh.io/set"], "orders");
    let Answer::Record(Some(read)) = read_back(&Call::GetRecord, written) else { panic!("no record") };
    assert_eq!((read.record, read.object.stamp), (record(), Epoch(3)));
}

#[test]
fn a_claim_says_whose_data_it_holds_as_it_was_marked() {
    for marks in [marks(Some("me"), false), marks(Some("me"), true), marks(None, false)] {
        let body = sent(&Call::MarkClaim(target("data-orders-1"), marks.clone()));
        let Answer::OwnClaim(Some(read)) = read_back(&Call::GetOwnClaim, body) else { panic!("no claim") };
        assert_eq!((read.cluster, read.identity, read.retired), (Some(marks.cluster), marks.identity, marks.retired));
    }
}

#[test]
fn a_pilots_own_claim_is_that_of_its_pod() {
    let path = encode(&PROFILE, &names(), &Call::GetOwnClaim, "").expect("it can be written").path;
    assert_eq!(path, "/api/v1/namespaces/shop/persistentvolumeclaims/data-orders-1");
}

#[test]
fn a_volume_is_on_one_node_only_where_it_names_just_that_one() {
    let only_on = |terms: Value| {
        let body = json!({ "spec": { "nodeAffinity": { "required": { "nodeSelectorTerms": terms } } } });
        let Answer::Outside(Finding::OnlyOn(node)) = read_back(&Call::GetOutside(Question::Volume("v".into())), body)
        else {
            panic!("no volume")
        };
        node
    };
    let term =
        |key: &str, nodes: Value| json!({ "matchExpressions": [{ "key": key, "operator": "In", "values": nodes }] });
    let host = "kubernetes.io/hostname";
    assert_eq!(only_on(json!([term(host, json!(["worker-3"]))])), Some("worker-3".to_owned()));
    assert_eq!(only_on(json!([term(host, json!(["worker-2", "worker-3"]))])), None);
    assert_eq!(only_on(json!([term(host, json!(["worker-2"])), term(host, json!(["worker-3"]))])), None);
    assert_eq!(only_on(json!([term("topology.kubernetes.io/zone", json!(["a"]))])), None);
    assert_eq!(only_on(Value::Null), None, "it can follow its pod");
}

#[test]
fn a_node_is_out_of_service_where_it_is_marked_so_and_is_the_one_that_volumes_name() {
    let is_out = |label: &str, taint: &str| {
        let metadata = json!({ "name": "worker-3", "labels": { "kubernetes.io/hostname": label } });
        let body = json!({ "metadata": metadata, "spec": { "taints": [{ "key": taint, "effect": "NoExecute" }] } });
        read_back(&Call::GetOutside(Question::Node("worker-3".into())), body)
            == Answer::Outside(Finding::OutOfService(true))
    };
    assert!(is_out("worker-3", "node.kubernetes.io/out-of-service"));
    assert!(!is_out("worker-3", "node.kubernetes.io/unreachable"));
    assert!(!is_out("host-7", "node.kubernetes.io/out-of-service"));
}

#[test]
fn a_document_is_told_when_a_condition_changed_and_keeps_the_moment_of_one_that_did_not() {
    let told = sent(&Call::TellDocument(Kept::Object, target("orders"), Box::new(status())));
    let since = |n: usize| &told["status"]["conditions"][n]["lastTransitionTime"];
    assert_eq!((since(0), since(1)), (&json!("before"), &json!("2026-01-01T00:00:00Z")));
    assert!(told["status"]["selector"].as_str().is_some_and(|text| text.contains("orders")), "{told}");
}

#[test]
fn an_event_is_about_the_set_and_no_longer_than_the_api_takes() {
    let event = |warning| {
        let (reason, unique) = ("Joined".to_owned(), "3-1".to_owned());
        let set = Some(Uid::new("of the set"));
        sent(&Call::PostEvent(EventContent { reason, note: "€".repeat(2_000), warning, unique, set }))
    };
    let posted = event(true);
    assert_eq!(posted["regarding"]["uid"], "of the set", "`kubectl describe` looks for it");
    assert_eq!((&posted["regarding"]["name"], &posted["type"]), (&json!("orders"), &json!("Warning")));
    assert_eq!(posted["note"].as_str().map(str::len), Some(1_023), "whole characters, within 1,024 bytes");
    assert_eq!(event(false)["type"], "Normal");
}

#[test]
fn what_is_not_there_is_an_answer_to_a_question_and_changes_what_a_write_was_decided_on() {
    let said = |call: &Call| decode(&names(), call, 404, &Value::Null);
    assert_eq!(said(&Call::GetLease), Ok(Answer::Lease(None)));
    assert_eq!(said(&Call::GetRecord), Ok(Answer::Record(None)));
    assert_eq!(said(&Call::GetSet), Ok(Answer::Set(None)));
    assert_eq!(said(&Call::GetDocument(Kept::Object)), Ok(Answer::Document(None)));
    assert_eq!(said(&Call::GetOwnPod), Ok(Answer::OwnPod(None)));
    assert_eq!(said(&Call::GetOwnClaim), Ok(Answer::OwnClaim(None)));
    assert!(matches!(said(&Call::StampPod(target("orders-1"))), Err(Failure::Conflict(_))));
    assert!(matches!(said(&Call::ListPods), Err(Failure::Refused { status: 404, .. })));
}

#[test]
fn a_status_says_whether_a_write_was_done_was_refused_or_may_have_been_done() {
    let (stamp, evict) = (Call::StampPod(target("orders-1")), Call::EvictPod(target("orders-1")));
    let word = |call: &Call, status| match decode(&names(), call, status, &Value::Null) {
        Ok(_) => "done",
        Err(Failure::Conflict(_)) => "changed",
        Err(Failure::Refused { .. }) => "refused",
        Err(Failure::Ambiguous(_)) => "perhaps",
        Err(Failure::Unreadable(_)) => "unreadable",
    };
    for (statuses, said) in [
        (&[200, 201, 299][..], "done"),
        (&[409, 412], "changed"),
        (&[301, 400, 401, 403, 422], "refused"),
        (&[408, 429, 500, 503, 599], "perhaps"),
    ] {
        for status in statuses {
            assert_eq!(word(&stamp, *status), said, "{status}");
        }
    }
    assert_eq!(word(&Call::ReplaceRecord(target("orders-pilots"), Box::new(record())), 422), "changed");
    assert_eq!([word(&evict, 429), word(&evict, 503)], ["perhaps", "perhaps"], "the server has too much to do");
    let budget =
        json!({ "details": { "causes": [{ "reason": "DisruptionBudget", "message": "needs 2 healthy pods" }] } });
    assert!(matches!(decode(&names(), &evict, 429, &budget), Err(Failure::Refused { .. })), "a budget has said no");
    let two = json!({ "message": "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support." });
    assert!(matches!(decode(&names(), &evict, 500, &two), Err(Failure::Refused { .. })), "and says so until one goes");
    assert!(matches!(decode(&names(), &stamp, 500, &two), Err(Failure::Ambiguous(_))));
}

#[test]
fn a_proxys_page_is_taken_for_its_status_and_never_for_a_write_that_was_done() {
    let said = |status, body: &[u8]| read(&names(), &Call::StampPod(target("orders-1")), status, body);
    assert_eq!(said(200, b""), Ok(Answer::Written));
    assert_eq!(said(200, b"{}"), Ok(Answer::Written));
    assert!(matches!(said(200, b"<html>"), Err(Failure::Unreadable(_))));
    assert!(matches!(said(502, b"<html>"), Err(Failure::Ambiguous(_))));
}

#[test]
fn of_a_list_only_what_belongs_to_the_set_is_read() {
    let list = |names: &[&str]| {
        let item = |name: &&str| json!({ "metadata": { "name": name, "uid": "u", "resourceVersion": "7" } });
        json!({ "items": names.iter().map(item).collect::<Vec<_>>() })
    };
    let mut pods =
        list(&["orders-0", "orders-12", "orders-01", "orders-api-1", "orders", "others-1", "orders-3", "orders-4"]);
    for (at, set) in [(0, "orders"), (1, "orders"), (2, "orders"), (3, "orders-api"), (5, "others"), (7, "others")] {
        let owner = json!([{ "kind": "StatefulSet", "name": set, "controller": true }]);
        pods["items"][at]["metadata"]["ownerReferences"] = owner;
    }
    // Its set was deleted without it.
    pods["items"][6]["metadata"]["labels"] = json!({ POD_NAME: "orders-3" });
    let Ok(Answer::Pods(found, _)) = decode_both(&Call::ListPods, &pods) else { panic!("no pods") };
    assert_eq!(found.keys().map(PilotName::as_str).collect::<Vec<_>>(), ["orders-0", "orders-12", "orders-3"]);
    let claims = list(&["data-orders-0", "logs-orders-0", "orders-1", "data-others-0"]);
    let Ok(Answer::Claims(found, _)) = decode_both(&Call::ListClaims, &claims) else { panic!("no claims") };
    assert_eq!(found.keys().map(PilotName::as_str).collect::<Vec<_>>(), ["orders-0"]);
}

/// What is read of a list, the same from its text as from its tree.
fn decode_both(call: &Call, list: &Value) -> Result<Answer, Failure> {
    let decoded = decode(&names(), call, 200, list);
    assert_eq!(read(&names(), call, 200, list.to_string().as_bytes()), decoded, "{call:?} {list}");
    decoded
}

#[test]
fn a_list_says_the_same_as_text_and_as_a_tree() {
    let mut own = pod();
    own["metadata"]["name"] = json!("orders-0");
    own["metadata"]["uid"] = json!("u");
    own["metadata"]["resourceVersion"] = json!("7");
    own["metadata"]["labels"][POD_NAME] = json!("orders-0");
    let version = json!({ "resourceVersion": "12" });
    let Ok(Answer::Pods(pods, of)) = decode_both(&Call::ListPods, &json!({ "metadata": version, "items": [own] }))
    else {
        panic!("no pods")
    };
    assert_eq!((pods.len(), of.0.as_str()), (1, "12"));
    let claim = json!({ "metadata": { "name": "data-orders-0", "uid": "u", "resourceVersion": "7" } });
    let pilot = json!({ "metadata": { "name": "orders-0", "uid": "u", "resourceVersion": "7" }, "status": {} });
    let nameless = json!({ "metadata": {} });
    for (call, item) in [(Call::ListClaims, claim), (Call::ListPilots, pilot)] {
        assert!(decode_both(&call, &json!({ "items": [nameless, item] })).is_ok());
        let mut broken = item;
        broken["metadata"]["uid"] = Value::Null;
        assert!(matches!(decode_both(&call, &json!({ "items": [broken] })), Err(Failure::Unreadable(_))));
    }
    let no_list = read(&names(), &Call::ListPods, 200, b"{}");
    assert!(matches!(no_list, Err(Failure::Unreadable(_))), "{no_list:?}: nobody knows who is there");
}

#[test]
fn of_what_is_not_the_sets_own_no_more_than_the_name_is_read() {
    // No number that we could hold: whoever reads all of it fails.
    let others = r#"{ "metadata": { "name": "web-0" }, "spec": { "weight": 1e999 } }"#;
    let list = |name: &str| format!(r#"{{ "items": [{}] }}"#, others.replace("web-0", name));
    let read = |call: &Call, name| read(&names(), call, 200, list(name).as_bytes());
    for (call, own) in [(Call::ListPods, "orders-0"), (Call::ListClaims, "data-orders-0")] {
        assert!(read(&call, "web-0").is_ok(), "{call:?}");
        assert!(matches!(read(&call, own), Err(Failure::Unreadable(_))), "{call:?}");
    }
}

#[test]
fn a_count_that_no_mesh_has_come_to_is_refused_and_never_read_as_none() {
    let stamped = |text: &str| stamp(&json!({ "metadata": { "annotations": { EPOCH: text } } })).ok();
    assert_eq!(stamp(&json!({})), Ok(Epoch::NONE));
    assert_eq!(stamped("9223372036854775807"), Some(Epoch(9_223_372_036_854_775_807)));
    assert_eq!([stamped("9223372036854775808"), stamped("three"), stamped("")], [None, None, None]);

    let recorded = |epoch: u64| {
        let mut body = sent(&Call::ReplaceRecord(target("orders-pilots"), Box::new(record())));
        body["data"]["record"] = json!(serde_json::to_string(&ClusterState { epoch: Epoch(epoch), ..record() }).ok());
        decode(&names(), &Call::GetRecord, 200, &body).is_ok()
    };
    assert_eq!([recorded(3), recorded(LAST_COUNT), recorded(LAST_COUNT + 1)], [true, true, false]);
}

#[test]
fn what_a_later_pilot_has_recorded_stays_when_an_older_one_writes() {
    let mut body = sent(&Call::ReplaceRecord(target("orders-pilots"), Box::new(record())));
    let text = |body: &Value| body["data"]["record"].as_str().expect("a text").to_owned();
    let mut newer: Value = serde_json::from_str(&text(&body)).expect("an object");
    newer["neverStarts"] = json!({ "orders-1": ["host-1", 7] });
    body["data"]["record"] = json!(newer.to_string());
    let Ok(Answer::Record(Some(facts))) = decode(&names(), &Call::GetRecord, 200, &body) else { panic!("no record") };
    let written = sent(&Call::ReplaceRecord(target("orders-pilots"), Box::new(facts.record)));
    assert_eq!(serde_json::from_str::<Value>(&text(&written)).expect("an object"), newer);
}

#[test]
fn a_set_tells_its_revision_only_when_its_controller_has_seen_the_latest_change() {
    let body = json!({
        "metadata": { "generation": 4 },
        "spec": { "updateStrategy": { "type": "OnDelete" } },
        "status": { "updateRevision": "orders-b", "observedGeneration": 4 },
    });
    let read = |body: Value| {
        let Answer::Set(Some(set)) = read_back(&Call::GetSet, body) else { panic!("no set") };
        set
    };
    let set = read(body.clone());
    assert_eq!((set.revision.as_deref(), set.rolls_itself), (Some("orders-b"), false));
    assert_eq!((set.replicas, set.start), (1, 0), "what the API server takes where nothing is said");
    let mut changed = body;
    changed["metadata"]["generation"] = json!(5);
    changed["spec"]["updateStrategy"]["type"] = json!("RollingUpdate");
    let set = read(changed);
    assert_eq!((set.revision, set.rolls_itself), (None, true));
}

#[test]
fn why_a_pod_does_not_come_up_is_told_in_words_that_do_not_change_with_each_try() {
    let waits = |reason: &str| {
        let state = json!({ "waiting": { "reason": reason, "message": "back-off 40s" } });
        json!({ "containerStatuses": [{ "name": "database", "image": "a:b", "state": state }] })
    };
    let image = Some("cannot pull image a:b for container database".to_owned());
    assert_eq!([stuck(&waits("ErrImagePull")), stuck(&waits("ImagePullBackOff"))], [image.clone(), image]);
    assert_eq!(stuck(&waits("ContainerCreating")), None, "it has only begun");
    assert!(
        stuck(&waits("CreateContainerConfigError"))
            .is_some_and(|why| why.ends_with("cannot create container database: back-off 40s"))
    );
    let scheduled = |status: &str| json!({ "conditions": [{ "type": "PodScheduled", "status": status, "reason": "Unschedulable", "message": "0/2" }] });
    assert_eq!(stuck(&scheduled("False")).as_deref(), Some("the pod is unschedulable: 0/2"));
    assert_eq!([stuck(&scheduled("True")), stuck(&json!({}))], [None, None]);
}

#[test]
fn a_pod_is_untouched_only_as_long_as_none_of_its_containers_was_ever_started() {
    let waits = json!({ "restartCount": 0, "state": { "waiting": { "reason": "ErrImagePull" } }, "lastState": {} });
    for (phase, container, pending, is_untouched) in [
        ("Pending", Value::Null, true, true),
        ("Pending", waits.clone(), true, true),
        ("Pending", json!({ "state": { "running": {} } }), true, false),
        ("Pending", json!({ "state": { "terminated": {} } }), true, false),
        ("Pending", json!({ "restartCount": 1, "state": { "waiting": {} } }), true, false),
        ("Pending", json!({ "state": { "waiting": {} }, "lastState": { "terminated": {} } }), true, false),
        ("Running", waits, false, false),
    ] {
        let mut body = pod();
        body["metadata"]["uid"] = json!("u");
        body["metadata"]["name"] = json!("orders-0");
        body["metadata"]["resourceVersion"] = json!("7");
        let statuses = if container.is_null() { json!([]) } else { json!([container]) };
        body["status"] = json!({ "phase": phase, "containerStatuses": statuses });
        let read = super::pod(&body).expect("it can be read");
        assert_eq!((read.pending, read.untouched), (pending, is_untouched), "{phase} {container}");
    }
}

#[test]
fn a_pilot_waits_for_something_only_when_its_start_was_tried_or_it_has_ended() {
    for (state, waits) in [
        (json!({ "waiting": { "reason": "PodInitializing" } }), None),
        (json!({ "waiting": { "reason": "ContainerCreating" } }), None),
        (json!({ "waiting": { "reason": "ErrImagePull" } }), Some("ErrImagePull")),
        (json!({ "terminated": {} }), Some("Terminated")),
        (json!({ "running": {} }), None),
    ] {
        let mut pod = pod();
        pod["status"] = json!({ "initContainerStatuses": [{ "name": "pilot", "state": state }] });
        assert_eq!(sidecar(&pod).and_then(|sidecar| sidecar.waits).as_deref(), waits, "{state}");
    }
}

#[test]
fn the_image_that_a_pilot_was_given_is_read_as_it_was_written() {
    let given = sent(&Call::GiveImage { pod: target("orders-1"), image: image(), native: true });
    let read = sidecar(&given).expect("a pilot");
    assert_eq!((read.image.as_str(), read.given, read.native), ("pilot:2", Some(image()), true));
    let given = sent(&Call::GiveImage { pod: target("orders-1"), image: image(), native: false });
    assert_eq!(sidecar(&given).map(|read| read.native), Some(false));
}

#[test]
fn a_revision_says_the_same_as_the_set_whose_template_it_keeps() {
    let mut kept = offered();
    kept["$patch"] = json!("replace");
    let read = |data: Value| decode(&names(), &Call::GetRevision("orders-1".into()), 200, &json!({ "data": data }));
    assert_eq!(read(json!({ "spec": { "template": kept } })), Ok(Answer::Revision(Some(pods::revision(&offered())))));
    assert!(matches!(read(json!({})), Err(Failure::Unreadable(_))), "no template is not an empty one");
}

#[test]
fn the_token_that_admission_mounts_makes_no_container_another_one() {
    let (token, data) = (json!({ "mountPath": TOKEN }), json!({ "mountPath": "/data" }));
    let container = |mounts: Value| {
        let mut pod = offered();
        pod["spec"]["containers"][0]["volumeMounts"] = mounts;
        template(&pod).containers
    };
    let without = template(&offered()).containers;
    assert_eq!(container(json!([token])), without);
    assert_eq!(container(json!([])), without);
    assert_eq!(container(json!([data, token])), container(json!([data])));
    assert_ne!(container(json!([data])), without);
}

#[test]
fn a_neighbour_whose_name_could_be_that_of_a_rack_is_none() {
    let item = |name: &str, rack_of: Option<&str>| {
        let labels = json!({ RACK_OF: rack_of, POD_NAME: name });
        json!({ "metadata": { "name": name, "uid": "u", "resourceVersion": "1", "labels": labels }, "spec": { "selector": { "matchLabels": labels } } })
    };
    let listed = |call: Call, end: &str| {
        let all = [
            ("orders", None),
            ("orders-b", Some("orders")),
            ("orders-eu", None),
            ("orders-eu-b", Some("orders-eu")),
            ("other", Some("orders")),
        ];
        decode(&names(), &call, 200, &json!({ "items": all.map(|(set, of)| item(&format!("{set}{end}"), of)) }))
    };
    let Ok(Answer::Sets(sets, _)) = listed(Call::ListSets, "") else { panic!("no sets") };
    assert!(
        sets.own.keys().eq(["orders", "orders-b"]) && sets.foreign.iter().eq(["orders-eu", "orders-eu-b"]),
        "{sets:?}"
    );
    let Ok(Answer::Pods(pods, _)) = listed(Call::ListPods, "-0") else { panic!("no pods") };
    assert!(pods.keys().map(PilotName::as_str).eq(["orders-0", "orders-b-0"]), "{pods:?}");
}

#[test]
fn pilot_that_cannot_start_has_the_kubelets_explanation() {
    for (reason, message, expected) in [
        ("CrashLoopBackOff", "back-off 40s", "CrashLoopBackOff, OOMKilled, exit code 137"),
        ("CreateContainerConfigError", "secret not found", "CreateContainerConfigError, secret not found"),
    ] {
        let mut pod = pod();
        pod["status"] = json!({ "initContainerStatuses": [{
            "name": "pilot",
            "state": { "waiting": { "reason": reason, "message": message } },
            "lastState": { "terminated": { "reason": "OOMKilled", "exitCode": 137 } },
        }] });
        assert_eq!(sidecar(&pod).and_then(|sidecar| sidecar.waits).as_deref(), Some(expected));
    }
}

#[test]
fn each_write_to_a_pod_is_one_guarded_patch() {
    let request = |call: Call| {
        let request = encode(&PROFILE, &names(), &call, "").expect("it can be written");
        assert_eq!((request.method, call.stamped_pod()), ("PATCH", Some(&target("orders-1"))));
        (request.path, request.content_type, request.body.expect("a patch"))
    };
    let pod = || target("orders-1");
    let path = || "/api/v1/namespaces/shop/pods/orders-1".to_owned();
    let (merge, by_name) = ("application/merge-patch+json", "application/strategic-merge-patch+json");
    let stamp = json!({ "metadata": { "uid": "u", "resourceVersion": "7", "annotations": { EPOCH: "3" } } });
    assert_eq!(request(Call::StampPod(pod())), (path(), merge, stamp.clone()));

    for (label, value) in [(Some(RoleLabel::Primary), json!("primary")), (None, Value::Null)] {
        let mut patch = stamp.clone();
        patch["metadata"]["labels"] = json!({ ROLE_LABEL: value });
        assert_eq!(request(Call::LabelPod { pod: pod(), label }), (path(), merge, patch));
    }
    for value in [Some("true".to_owned()), None] {
        let mut patch = stamp.clone();
        patch["metadata"]["annotations"][MEMORY_LOWERED] = json!(value);
        assert_eq!(request(Call::AnnotatePod { pod: pod(), name: MEMORY_LOWERED, value }), (path(), by_name, patch));
    }

    let resources = Amounts { cpu: Amount { request: Some(500), limit: None }, ..Amounts::default() };
    let mut patch = stamp;
    patch["spec"] =
        json!({ "containers": [{ "name": "db", "resources": { "requests": { "cpu": "500m" }, "limits": {} } }] });
    let resize = Call::ResizePod { pod: pod(), container: "db".to_owned(), resources };
    assert_eq!(request(resize), (path() + "/resize", by_name, patch));
}

#[test]
fn readiness_and_role_are_unknown_until_the_pod_has_them() {
    let mut body = json!({ "metadata": { "name": "orders-1", "uid": "u", "resourceVersion": "7" } });
    let read = |body: &Value| {
        let facts = pods::pod(body).expect("a pod");
        (facts.ready, facts.role, facts.memory_lowered)
    };
    assert_eq!(read(&body), (None, None, false));
    body["metadata"]["labels"] = json!({ ROLE_LABEL: "replica" });
    body["metadata"]["annotations"] = json!({ MEMORY_LOWERED: "true" });
    for (status, is_ready) in [("True", true), ("False", false), ("Unknown", false)] {
        body["status"] = json!({ "conditions": [{ "type": "Ready", "status": status }] });
        assert_eq!(read(&body), (Some(is_ready), Some(RoleLabel::Replica), true));
    }
}
