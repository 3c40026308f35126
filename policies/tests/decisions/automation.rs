//! The rules in `scale.rules`: how they are read, when they are due, and what they may change.

use crate::world::*;
use policies::automation::Tracker;
use policies::plan::{Action, Plan, Rule};
use policies::policy::Limits;
use policies::policy::Policy;
use policies::policy::automation::{Expression, Outcome, Sample, ScaleRule, Step, Truth};
use policies::world::automation::SCALED_UNDER;
use policies::world::{
    ClaimSize, GROWN_BY_RULE, ObservedState, Pool, PoolSize, SCALED_BY_RULE, Scaled, SizeOwner, WANTED_SIZE,
};
use proptest::prelude::*;
use protocol::database::{DatabasePhase, Disk};
use protocol::job::JobKind;
use protocol::time::Timestamp;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

const ADD: &str = "{name: full, when: disk.usedPercent.max > 25, for: 15m, add: 2}";
const REMOVE: &str = "{name: idle, when: disk.usedPercent.max < 90, remove: 3}";
const GROW: &str = "{name: grow, when: disk.usedPercent.max > 25, growVolumes: {percent: 25, max: 15Gi}}";

fn parse(rules: &str) -> Result<Policy, String> {
    let file = format!(
        "apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: {{name: t}}\nspec:\n  scale:\n    rules: [{rules}]"
    );
    Policy::parse(&file, "p.yaml").map_err(|faults| faults.to_string())
}

/// Four members whose 10 GiB volumes are 10, 20, 30 and 40 % full.
fn cluster(rules: &str) -> ObservedState {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    world.policy = parse(rules).expect("valid").into();
    for n in 0..4 {
        pilot(&mut world, n).database.disk = Some(Disk { used: u64::from(n + 1) << 30, total: 10 << 30 });
    }
    resize_volumes(&mut world, 10);
    world
}

fn resize_volumes(world: &mut ObservedState, gib: u64) {
    world
        .claims
        .values_mut()
        .for_each(|claim| claim.size = Some(ClaimSize { requested: gib << 30, capacity: gib << 30 }));
}

fn minute(minutes: u64) -> Timestamp {
    Timestamp::from_millis(minutes * 60_000)
}

/// The plan of a coordinator that has seen this world for so many minutes.
fn after(minutes: u64, world: &ObservedState) -> Plan {
    let (mut world, mut tracker) = (world.clone(), Tracker::default());
    world.apply_rule_sizes();
    tracker.update(minute(0), &world);
    world.rules = tracker.update(minute(minutes), &world);
    plan_under(Limits::from(&*world.policy), &world)
}

/// The patch that is due, without the policy's digest.
fn patch(world: &ObservedState) -> Value {
    let Some(Action::Correct(_, _, mut patch)) = after(30, world).act else { return Value::Null };
    if let Some(annotations) = patch.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut) {
        annotations.remove(SCALED_UNDER);
    }
    patch
}

#[track_caller]
fn assert_held_back(world: &ObservedState, why: &str) {
    let plan = after(30, world);
    assert!(
        !matches!(plan.act, Some(Action::Correct(..))) && plan.reasons.iter().any(|reason| reason.fact.contains(why)),
        "{plan:?}"
    );
}

/// The value of this expression as a rule's `when`. `None` if it is unknown.
fn evaluate(when: Expression, world: &ObservedState) -> Option<bool> {
    let step = Step::Condition("Due".to_owned());
    let rule = ScaleRule {
        name: "a".to_owned(),
        when,
        hold: Default::default(),
        stateful_set: None,
        step,
        is_short_form: false,
        goals: Vec::new(),
    };
    match rule.evaluate(&Sample::of(&world.member_reports(), &world.admin, &world.health)) {
        Truth::True | Truth::PrimaryOnly | Truth::Unshared => Some(true),
        Truth::False => Some(false),
        Truth::Unknown => None,
    }
}

#[test]
fn expressions_compute_over_all_members_and_unknown_is_a_third_value() {
    let world = cluster("");
    for (text, expected) in [
        ("disk.usedPercent.min == 10 && disk.usedPercent.mean == 25 && disk.usedPercent.max == 40.0", Some(true)),
        ("disk.freeGiB.sum / (cluster.members - 1) * 2 == 20", Some(true)),
        ("!(cluster.serving >= 4) || -disk.freeGiB.min > -6", Some(false)),
        ("(cluster.members > 3 ? 1 / 2 : 0) == 0.5", Some(true)),
        ("1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 == 12", Some(true)),
        ("true || writes.perSecond.max > 1", Some(true)),
        ("false && writes.perSecond.max > 1", Some(false)),
        ("true && writes.perSecond.max > 1", None),
        ("!(data.shards.max > 1)", None),
    ] {
        assert_eq!(evaluate(Expression::compile(text).unwrap(), &world), expected, "{text}");
    }
}

#[test]
fn expression_is_known_if_no_missing_member_could_change_it() {
    let mut world = cluster("");
    world.pilots.remove(&name(0));
    for (text, expected) in [
        ("disk.usedPercent.max > 35", Some(true)),
        ("disk.usedPercent.max > 45", None),
        ("disk.usedPercent.max <= 35", Some(false)),
        ("disk.usedPercent.min < 25", Some(true)),
        ("disk.usedPercent.min > 15", None),
        ("disk.usedPercent.mean > 22", Some(true)),
        ("disk.usedPercent.mean > 23", None),
        ("2 * disk.usedPercent.sum - 80 >= 100", Some(true)),
        ("-disk.usedPercent.max / 2 < -19", Some(true)),
        ("1 / disk.usedPercent.min > 0.01", None),
        ("disk.usedPercent.max == 30 || disk.usedPercent.max == 40", None),
        ("disk.usedPercent.max != 30", Some(true)),
        ("(disk.usedPercent.max > 45 ? 2 : 3) > 1", Some(true)),
    ] {
        assert_eq!(evaluate(Expression::compile(text).unwrap(), &world), expected, "{text}");
    }
}

#[test]
fn bad_rules_are_refused_with_position_and_remedy() {
    let when = |text: &str| format!("{{name: a, when: {text:?}, add: 1}}");
    for (rules, expected) in [
        (
            when("true && disk.usedPercnt.max > 1"),
            "p.yaml:6:29: spec.scale.rules[0].when is using the unknown name \"disk.usedPercnt.max\" at character 9",
        ),
        (when("disk.usedPercent > 1"), "did you mean disk.usedPercent.max?"),
        (when("cluster.members > > 1"), "malformed at character 19"),
        (when("cluster.members"), "is a number"),
        (when("false && 1 < cluster.members < 3"), "applying < to a boolean and a number"),
        (when("[1].all(a, [1].all(b, true))"), "use facts, numbers"),
        (when("size(cluster) > 1"), "calling \"size\" at character 1"),
        (when(&"(".repeat(500)), "malformed"),
        (when(&format!("{}1 > 1", "1+".repeat(30))), "operators deep"),
        (when(&"1".repeat(501)), "longer than 500 bytes"),
        (ADD.replace("add: 2", "add: 2, remove: 1"), "a rule with 2 actions"),
        (ADD.replace("add: 2", "add: 0"), "between 1 and 100"),
        (ADD.replace("for", "fro"), "did you mean for?"),
        (GROW.replace(", max: 15Gi", ""), "growVolumes.max is missing"),
        ([ADD; 2].join(","), "rename the rule"),
        ([ADD; 21].join(","), "at most 20"),
    ] {
        let errors = parse(&rules).unwrap_err();
        assert!(errors.contains(expected), "{errors}");
    }
}

proptest! {
    #[test]
    fn no_text_makes_compiling_or_evaluating_panic(text in r#"(cluster\.members|[-+*/<>=!&|?:()\[\]{}.,'"\\ \n0-9a-fxué]|true){0,30}"#) {
        match Expression::compile(&text) {
            Ok(expression) => _ = evaluate(expression, &cluster("")),
            Err(error) => prop_assert!(!error.remedy.is_empty()),
        }
    }
}

#[test]
fn rules_are_part_of_the_hash_and_of_the_printed_policy() {
    let policy =
        parse(&format!("{ADD}, {GROW}, {{name: c, when: 'true', statefulSet: c, condition: 'a: \"b\" #'}}")).unwrap();
    assert_eq!(Policy::parse(&policy.to_yaml(), "printed").unwrap(), policy);
    assert_ne!(policy.hash(), parse(ADD).unwrap().hash());
    assert_eq!(parse("").unwrap().hash(), Policy::default().hash());
}

#[test]
fn missing_report_starts_the_duration_over() {
    let (world, mut tracker) = (cluster(ADD), Tracker::default());
    let mut partial = world.clone();
    partial.pilots.remove(&name(2));
    partial.pilots.remove(&name(3));
    let passes = [(0, &world), (14, &partial), (15, &world), (29, &world), (30, &world)];
    assert_eq!(
        passes.map(|(at, world)| tracker.update(minute(at), world).outcomes["full"]),
        [Outcome::Pending, Outcome::Unknown, Outcome::Pending, Outcome::Pending, Outcome::Due]
    );
}

#[test]
fn rule_adds_members_after_the_cooldown_and_within_the_bounds() {
    let mut world = cluster(ADD);
    assert!(waits_for(&after(29, &world), Rule::PolicyRule));
    let annotations = json!({ SCALED_BY_RULE: "4 to 6", WANTED_SIZE: null });
    assert_eq!(patch(&world), json!({ "metadata": { "annotations": annotations }, "spec": { "replicas": 6 } }));
    Arc::make_mut(&mut world.policy).scale.bounds.max = 5;
    assert_eq!(patch(&world)["spec"]["replicas"], 5);
    Arc::make_mut(&mut world.policy).scale.bounds.max = 4;
    assert_held_back(&world, "`scale.bounds.max` is 4");
}

#[test]
fn rule_overrides_a_declared_count_without_changing_it() {
    let mut world = cluster(ADD);
    world.set.requests.insert("members".into(), "4".into());
    record(&mut world).size_declared_on = Some(world.set.object.uid.clone());
    world.apply_rule_sizes();
    assert_eq!(patch(&world), json!({ "metadata": { "annotations": { SCALED_BY_RULE: "4 to 6" } } }));
    world.set.automation.scaled = Some(Scaled { from: 4, to: 6 });
    assert_eq!(world.requested_size(), Some(6));
    world.set.requests.insert("members".into(), "3".into());
    assert_eq!(world.requested_size(), Some(3));
}

#[test]
fn declared_count_removes_members_before_their_pods() {
    let next = |members: &str| {
        let mut world = healthy(&[0, 1, 2, 3, 4], 5);
        world.set.requests.insert("members".into(), members.into());
        record(&mut world).size_declared_on = Some(world.set.object.uid.clone());
        match after(0, &world).act {
            Some(Action::Scale(_, size)) => Some((size.now, size.wanted)),
            _ => None,
        }
    };
    assert_eq!(next("3"), Some((5, 3)));
    assert_eq!(next("6"), Some((6, 6)));
    assert_eq!([next("5"), next("0"), next("three")], [None; 3]);
}

#[test]
fn rule_waits_for_a_steady_cluster_and_yields_to_other_owners() {
    let held_back = |why, change: fn(&mut ObservedState)| {
        let mut world = cluster(ADD);
        change(&mut world);
        assert_held_back(&world, why);
    };
    held_back("c-1", |world| pilot(world, 1).database.phase = DatabasePhase::Starting);
    held_back("requested 5 members", |world| world.set.replicas = 5);
    held_back("waiting for the cleanup", |world| pilot(world, 0).jobs.supported = vec![JobKind::Cleanup]);
    held_back("pilot resume", |world| _ = world.set.requests.insert("pause".into(), "yes".into()));
    held_back("\"Flux\" sets the size", |world| {
        world.set.automation.size_owner = Some(SizeOwner::FieldManager("Flux".into()));
    });
    held_back("was reverted", |world| world.set.automation.scaled = Some(Scaled { from: 4, to: 6 }));
    held_back("KEDA sets the size", |world| {
        asks(world, 4);
        world.document.as_mut().unwrap().autoscaler = Some("KEDA".into());
    });
    held_back("maintenance window", |world| {
        Arc::make_mut(&mut world.policy).windows.schedule = policies::policy::schedule::Cron::parse("0 12 * * *").ok();
        world.clock = Some(Duration::from_hours(24).as_secs());
    });
}

#[test]
fn rule_removes_only_what_can_be_spared_and_keeps_the_pods() {
    let mut world = cluster(REMOVE);
    let annotations = json!({ SCALED_BY_RULE: "4 to 3", WANTED_SIZE: "3 of 4" });
    assert_eq!(patch(&world), json!({ "metadata": { "annotations": annotations }, "spec": { "replicas": 4 } }));
    pilot(&mut world, 0).database.disk = Some(Disk { used: 70, total: 100 });
    assert_held_back(&world, "c-0 could be over 85% full");
    Arc::make_mut(&mut world.policy).scale.bounds.min = 4;
    assert_eq!(after(30, &world), Plan::default());
    assert_eq!(patch(&cluster(&format!("{REMOVE}, {}", ADD.replace("15m", "1h")))), Value::Null);
}

#[test]
fn rule_overrides_a_cluster_resource_until_its_size_changes() {
    let mut world = cluster(ADD);
    asks(&mut world, 4);
    assert_eq!(patch(&world), json!({ "metadata": { "annotations": { SCALED_BY_RULE: "4 to 6" } } }));
    world.set.automation.scaled = Some(Scaled { from: 4, to: 6 });
    assert!(matches!(after(30, &world).act, Some(Action::Scale(_, size)) if size == plainly(6)));
    world.set.automation.scaled = Some(Scaled { from: 5, to: 6 });
    assert_eq!(patch(&world), json!({ "metadata": { "annotations": { SCALED_BY_RULE: null } } }));
}

#[test]
fn raising_the_size_in_the_resource_removes_no_member() {
    for (declared, size, annotation) in [(3, 4, json!("3 to 4")), (4, 4, Value::Null)] {
        let mut world = cluster(REMOVE);
        asks(&mut world, declared);
        world.set.automation.scaled = Some(Scaled { from: 2, to: 4 });
        assert_eq!(patch(&world), json!({ "metadata": { "annotations": { SCALED_BY_RULE: annotation } } }));
        world.apply_rule_sizes();
        assert_eq!(world.requested_size(), Some(size));
    }
}

#[test]
fn lower_maximum_takes_back_what_has_not_joined() {
    for (from, most, annotation) in [(4, 5, json!("4 to 5")), (4, 4, Value::Null), (2, 3, json!("2 to 4"))] {
        let mut world = cluster(ADD);
        asks(&mut world, from);
        world.set.automation.scaled = Some(Scaled { from, to: 6 });
        Arc::make_mut(&mut world.policy).scale.bounds.max = most;
        assert_eq!(patch(&world), json!({ "metadata": { "annotations": { SCALED_BY_RULE: annotation } } }));
    }
}

#[test]
fn disk_facts_leave_out_frozen_nodes() {
    let mut world = cluster(&ADD.replace("25", "35"));
    assert_ne!(patch(&world), Value::Null);
    let frozen = protocol::search::SearchReport { roles: ["data_frozen".to_owned()].into(), ..Default::default() };
    pilot(&mut world, 3).database.search = Some(Box::new(frozen));
    assert_eq!(patch(&world), Value::Null);
}

#[test]
fn rule_must_name_one_of_several_pools() {
    let with_pools = |rule: &str| {
        let mut world = cluster(rule);
        let other = policies::world::SetFacts { object: object("c-b"), replicas: 0, ..world.set.clone() };
        world.racks.sets.insert("c-b".into(), other);
        for (set, size) in [("c", 4), ("c-b", 0)] {
            world.racks.named.push(set.into());
            world.racks.pools.insert(set.into(), Pool { size: PoolSize::Fixed(size), ..Pool::default() });
        }
        world
    };
    assert_held_back(&with_pools(ADD), "set `statefulSet` to one of c, c-b");
    assert_held_back(&with_pools(&ADD.replace("add", "statefulSet: x, add")), "is not one of c, c-b");
    let mut world = with_pools(&ADD.replace("add", "statefulSet: c, add"));
    world.set.automation.scaled =
        patch(&world)["metadata"]["annotations"][SCALED_BY_RULE].as_str().and_then(Scaled::parse);
    assert!(matches!(after(30, &world).act, Some(Action::Scale(set, size)) if set.name() == "c" && size == plainly(6)));
}

#[test]
fn volumes_grow_one_expansion_at_a_time_up_to_their_limit() {
    let mut world = cluster(GROW);
    assert_eq!(after(4, &world).act, None);
    assert_eq!(patch(&world)["metadata"]["annotations"][GROWN_BY_RULE], "13Gi");
    world.set.automation.grown = Some(13 << 30);
    assert_eq!(patch(&world)["spec"]["resources"]["requests"]["storage"], "13Gi");
    world.claims.values_mut().flat_map(|claim| &mut claim.size).for_each(|size| size.requested = 13 << 30);
    written(&mut world);
    assert_held_back(&world, "waiting for the expansion");
    resize_volumes(&mut world, 13);
    written(&mut world);
    assert_eq!(patch(&world)["metadata"]["annotations"][GROWN_BY_RULE], "15Gi");
    resize_volumes(&mut world, 15);
    assert_held_back(&world, "`growVolumes.max` is 15Gi");
}

#[test]
fn condition_stays_until_its_rule_is_false_or_removed() {
    let mut world = cluster("{name: disk-full, when: disk.usedPercent.max > 35, condition: Order disks}");
    *record(&mut world) = rewritten(&after(5, &world)).unwrap().clone();
    assert_eq!(record(&mut world).condition("RuleDiskFull").unwrap().message, "Order disks");
    assert_eq!(after(0, &world).act, None);
    pilot(&mut world, 3).database.disk = None;
    assert_eq!(after(5, &world).act, None);
    let without_rule = ObservedState { policy: Arc::default(), ..world.clone() };
    pilot(&mut world, 3).database.disk = Some(Disk { used: 0, total: 1 });
    for world in [world, without_rule] {
        assert_eq!(rewritten(&after(0, &world)).unwrap().conditions, []);
    }
}
