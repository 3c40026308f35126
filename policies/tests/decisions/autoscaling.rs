//! Targets, schedules and volume limits, and how rules follow the family of the database.

use crate::world::*;
use policies::automation::Tracker;
use policies::database::{DatabaseTraits, etcd, mongodb, postgresql};
use policies::plan::{Action, Plan, Rule};
use policies::policy::Limits;
use policies::policy::Policy;
use policies::policy::automation::Sample;
use policies::policy::schedule::{Cron, parse_rfc3339, rfc3339};
use policies::world::automation::GROWN_AT;
use policies::world::{ClaimSize, GROWN_BY_RULE, ObservedState, SCALED_BY_RULE, Scaled};
use protocol::admin::{AdminReport, Lag, MemberRole};
use protocol::database::Disk;
use protocol::scaling::{Reading, RuleState, RuleStatus};
use protocol::time::Timestamp;
use serde_json::Value;
use std::sync::Arc;

const TARGET: &str = "bounds: {min: 3, max: 7}, target: {cpuPercent: 60}";
const CPU: &str = "cpu.usedPercent";
const SHARED_CPU: &str = "cpu.sharedPercent";
const REQUESTS: &str = "requests.perSecond";
const IDLE: &str = "{name: idle, when: 'true', remove: 1}";
/// Monday 1970-01-05, 00:00 UTC.
const MONDAY: u64 = 4 * 86_400;
const HOUR: u64 = 3_600;

fn parse(scale: &str) -> Result<Policy, String> {
    let file = format!(
        "{{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {{name: t}}, spec: {{scale: {{{scale}}}}}}}"
    );
    Policy::parse(&file, "p.yaml").map_err(|faults| faults.to_string())
}

#[derive(Clone)]
struct Cluster {
    world: ObservedState,
}

struct Pass {
    plan: Plan,
    statuses: Vec<RuleStatus>,
}

impl Cluster {
    /// The first member is the primary, and the 10 GiB volumes are 60 % full.
    fn of(traits: &'static DatabaseTraits, size: u32, scale: &str) -> Self {
        let ordinals: Vec<u32> = (0..size).collect();
        let mut world = healthy(&ordinals, size);
        world.policy = parse(scale).expect("valid").into();
        world.traits = traits;
        world.clock = Some(MONDAY);
        for ordinal in ordinals {
            let admin = AdminReport {
                role: Some(if ordinal == 0 { MemberRole::Primary } else { MemberRole::Secondary }),
                voter: true,
                available: Some(true),
                lag: (ordinal > 0).then(|| Lag::new(0, true)),
                ..AdminReport::default()
            };
            world.admin.insert(name(ordinal), Arc::new(admin));
            pilot(&mut world, ordinal).database.disk = Some(Disk { used: 6 << 30, total: 10 << 30 });
        }
        for claim in world.claims.values_mut() {
            claim.size = Some(ClaimSize { requested: 10 << 30, capacity: 10 << 30 });
        }
        Self { world }
    }

    fn postgresql(size: u32, scale: &str) -> Self {
        Self::of(&postgresql::TRAITS, size, scale)
    }

    /// Sets a fact on the first members.
    fn with(mut self, measure: &str, values: &[f64]) -> Self {
        for (ordinal, value) in (0..).zip(values) {
            let facts = &mut self.world.health.entry(name(ordinal)).or_default().facts;
            facts.insert(measure.to_owned(), Reading::rounded(*value).expect("finite"));
        }
        self
    }

    fn filled(mut self, ordinal: u32, gib: u64) -> Self {
        pilot(&mut self.world, ordinal).database.disk = Some(Disk { used: gib << 30, total: 10 << 30 });
        self
    }

    /// The pass of a coordinator that has seen this cluster for so many minutes, after it has updated labels and conditions.
    fn after(&self, minutes: u64) -> Pass {
        let mut world = self.world.clone();
        let now = Timestamp::from_millis(minutes * 60_000);
        let limits = Limits::from(&*world.policy);
        let mut tracker = Tracker::default();
        world.apply_rule_sizes();
        tracker.update(Timestamp::default(), &world);
        world.rules = tracker.update(now, &world);
        let statuses = tracker.statuses(now, &world, limits);
        for _ in 0..50 {
            let plan = plan_under(limits, &world);
            if apply_label(&mut world, &plan).is_some() {
                continue;
            }
            if matches!(plan.act, None | Some(Action::Correct(..))) {
                return Pass { plan, statuses };
            }
            *record(&mut world) = rewritten(&plan).expect("a write").clone();
        }
        panic!("the decisions do not settle");
    }
}

impl Pass {
    fn annotation(&self, key: &str) -> Option<String> {
        let Some(Action::Correct(_, _, patch)) = &self.plan.act else { return None };
        patch["metadata"]["annotations"][key].as_str().map(str::to_owned)
    }

    fn size(&self) -> Option<u32> {
        Some(Scaled::parse(&self.annotation(SCALED_BY_RULE)?)?.to)
    }

    fn volumes(&self) -> Option<String> {
        self.annotation(GROWN_BY_RULE)
    }

    #[track_caller]
    fn assert_rule(&self, name: &str, state: RuleState, reason: &str) {
        let status = self.statuses.iter().find(|status| status.name == name).expect("a status");
        assert!(status.state == state && status.reason.as_deref().unwrap_or_default().contains(reason), "{status:?}");
    }
}

#[test]
fn short_forms_expand_to_ordinary_rules() {
    let policy = parse(&format!("{TARGET}, volumes: {{max: 500Gi}}")).unwrap();
    let rules: Vec<String> = policy.all_rules().iter().map(|rule| format!("{}: {rule}", rule.name)).collect();
    let expected = [
        "volumes: grow the volumes by 20% or to last 6h up to 500Gi when disk.usedPercent.max > 80 || \
         (disk.usedPercent.max > 50 && disk.hoursUntilFull.min < 1) for 30s",
        "minimum: add members when cluster.members < 3 for 0s",
        "target-out: add members when replicas.cpu.sharedPercent.mean > 60 for 2m",
        "target-in: remove members when replicas.cpu.sharedPercent.sum < 54 * (replicas.count - cluster.step) for 15m",
    ];
    assert_eq!(rules, expected);
}

#[test]
fn longest_short_forms_still_compile() {
    let target = "target: {cpuPercent: 999, connections: 999999, requestsPerSecond: 9999999}";
    assert_eq!(parse(target).unwrap().all_rules().len(), 2);
    let names = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
    for bits in 1..128 {
        let days: Vec<&str> = (0..7).filter(|day| bits >> day & 1 == 1).map(|day| names[day]).collect();
        let period = format!("{{min: 5, days: '{}', from: '22:01', to: '05:59'}}", days.join(","));
        assert_eq!(
            parse(&format!("bounds: {{min: 3}}, schedule: [{period}]")).unwrap().all_rules().len(),
            3,
            "{days:?}"
        );
    }
}

#[test]
fn printed_policy_keeps_the_goal_and_an_unwritten_minimum() {
    let rules = "rules: [{name: a, when: 'true', atLeast: 5}, {name: b, when: 'true', remove: 1}, \
                 {name: c, when: 'true', growVolumes: {amount: 5Gi, toLast: 1d, max: 1Ti}}]";
    let goal = "timeZone: Europe/Berlin, cooldowns: {in: 1h}, target: {connections: 50}, volumes: {max: 1Ti, step: 10Gi}, \
                schedule: [{min: 5, days: Fri-Mon, from: '8:00'}]";
    let mut hashes = vec![Policy::default().hash()];
    for scale in [rules.to_owned(), goal.to_owned(), format!("{rules}, {goal}, bounds: {{min: 1}}")] {
        let policy = parse(&scale).unwrap();
        assert_eq!(Policy::parse(&policy.to_yaml(), "printed").unwrap(), policy, "{scale}");
        assert!(!hashes.contains(&policy.hash()));
        hashes.push(policy.hash());
    }
    assert_ne!(parse(rules).unwrap(), parse(&format!("{rules}, bounds: {{min: 1}}")).unwrap());
    assert!(!Policy::default().to_yaml().contains("timeZone"));
}

#[test]
fn bad_goals_are_refused_with_a_remedy() {
    for (scale, expected) in [
        ("schedule: [{min: 5}]", "spec.scale.bounds.min is missing"),
        ("bounds: {min: 3, max: 4}, schedule: [{min: 5}]", "lower min or raise max"),
        ("bounds: {min: 3}, schedule: [{min: 5, days: Monday}]", "write it like Mon-Fri"),
        ("bounds: {min: 3}, schedule: [{min: 5, from: '24:30'}]", "from 00:00 to 24:00"),
        ("bounds: {min: 3}, schedule: [{min: 5, from: '9:00', to: '09:00'}]", "differ from `to`"),
        ("bounds: {min: 5}, schedule: [{min: 3}]", "must exceed spec.scale.bounds.min (5)"),
        ("volumes: {step: 10Gi}", "spec.scale.volumes.max is missing"),
        ("max: 7", "move it to spec.scale.bounds.max or spec.scale.cpu.max or spec.scale.volumes.max"),
        ("bounds: {min: 3}, schedule: [{min: 5, timeZone: UTC}]", "move it to spec.scale.timeZone"),
        ("target: {cpu: 60}", "did you mean cpuPercent?"),
        ("rules: [{name: a, when: cpu.cores.avg > 1, add: 1}]", "did you mean cpu.cores.mean?"),
        ("volumes: {max: 500}", "write it like \"500Gi\""),
        ("volumes: {max: 1Ti, step: 0%}", "write 1% to 100%"),
        ("cooldowns: {out: 1s}", "write 10s to 7days"),
        ("volumes: {max: 1Ti}, rules: [{name: volumes, when: 'true', add: 1}]", "rename the rule"),
        ("rules: [{name: a, when: 'true', growVolumes: {max: 1Ti}}]", "\"amount: 10Gi\""),
    ] {
        let errors = parse(scale).unwrap_err();
        assert!(errors.contains(expected), "{errors}");
    }
}

#[test]
fn target_adds_two_replicas_after_its_time_and_cooldown() {
    let cluster = Cluster::postgresql(3, TARGET).with(CPU, &[10.0, 70.0, 80.0]);
    cluster.after(1).assert_rule("target-out", RuleState::Pending, "`scale.cooldowns.out`");
    let held = cluster.after(4);
    held.assert_rule("target-out", RuleState::Held, "`scale.cooldowns.out` (5m)");
    assert_eq!(held.statuses[1].due_at, Some(MONDAY + 300));
    let due = cluster.after(5);
    assert_eq!(due.size(), Some(5));
    assert!(
        due.plan.reasons.last().unwrap().fact.ends_with("(replicas.cpu.sharedPercent.mean is 75)"),
        "{:?}",
        due.plan
    );
}

#[test]
fn coordinator_looks_again_when_a_timer_ends() {
    let Cluster { world } = Cluster::postgresql(3, TARGET).with(CPU, &[10.0, 70.0, 80.0]);
    let mut tracker = Tracker::default();
    tracker.update(Timestamp::default(), &world);
    assert_eq!([119_999, 120_000].map(|at| tracker.is_due(Timestamp::from_millis(at))), [false, true]);
}

#[test]
fn target_removes_replicas_only_if_the_rest_stays_below_it() {
    let with_load = |each| Cluster::postgresql(5, TARGET).with(CPU, &[5.0, each, each, each, each]).after(30);
    assert_eq!(with_load(26.0).size(), Some(3));
    assert_eq!(with_load(28.0).size(), None);
}

#[test]
fn load_of_the_primary_adds_no_replicas_and_keeps_none() {
    let own_rule = "rules: [{name: busy, when: cpu.usedPercent.max > 60, add: 1}]";
    for (scale, rule) in [(TARGET, "target-out"), (own_rule, "busy")] {
        let pass = Cluster::postgresql(3, scale).with(CPU, &[95.0, 10.0, 10.0]).after(30);
        assert_eq!(pass.size(), None);
        pass.assert_rule(rule, RuleState::PrimaryOnly, "only the primary c-0");
        assert_eq!(Cluster::postgresql(3, scale).with(CPU, &[95.0, 70.0, 70.0]).after(30).size(), Some(5));
    }
    assert_eq!(Cluster::postgresql(5, TARGET).with(CPU, &[95.0, 5.0, 5.0, 5.0, 5.0]).after(30).size(), Some(3));
}

#[test]
fn cpu_that_each_member_uses_by_itself_adds_no_members_and_keeps_none() {
    let of_size = |size| Cluster::postgresql(size, TARGET).with(CPU, &[70.0; 5]).with(SHARED_CPU, &[2.0; 5]).after(30);
    assert_eq!([of_size(3).size(), of_size(5).size()], [None, Some(3)]);
    of_size(3).assert_rule("target-out", RuleState::Unshared, "is 70, but other members could take only 2");
}

#[test]
fn member_that_reports_no_shared_part_counts_with_its_whole_load() {
    let pass = Cluster::postgresql(3, TARGET).with(CPU, &[10.0, 90.0, 70.0]).with(SHARED_CPU, &[0.0, 55.0]).after(30);
    assert_eq!(pass.size(), Some(5));
    let wanted = parse(TARGET).unwrap().wanted_measures();
    assert!(wanted.iter().any(|measure| measure.name() == CPU), "a coordinator of the previous release reads it");
}

#[test]
fn connections_to_every_member_add_none_and_do_not_hold_another_target() {
    let scale = "bounds: {min: 3, max: 7}, target: {connections: 38, cpuPercent: 60}";
    let cluster = Cluster::of(&mongodb::TRAITS, 3, scale)
        .with("connections.open", &[48.0; 3])
        .with("connections.shared", &[0.0; 3]);
    let idle = cluster.clone().with(CPU, &[5.0; 3]).after(30);
    assert_eq!(idle.size(), None);
    idle.assert_rule("target-out", RuleState::Unshared, "clients that connect to every member");
    assert_eq!(cluster.with(CPU, &[5.0, 80.0, 80.0]).after(30).size(), Some(5));
}

#[test]
fn open_connections_add_no_member_while_the_shared_ones_are_unknown() {
    let cluster = Cluster::of(&mongodb::TRAITS, 3, "bounds: {min: 3, max: 7}, target: {connections: 38}");
    assert_eq!(cluster.with("connections.open", &[48.0; 3]).after(30).size(), None);
}

#[test]
fn load_that_leaves_half_of_the_replicas_unused_adds_none() {
    let with_load = |loads: &[f64]| Cluster::postgresql(5, TARGET).with(CPU, loads);
    for loads in [[5.0, 200.0, 200.0, 0.0, 3.0], [5.0, 200.0, 0.0, 0.0, 3.0]] {
        let pass = with_load(&loads).after(30);
        assert_eq!(pass.size(), None);
        pass.assert_rule("target-out", RuleState::Unshared, "but 0 on c-");
    }
    assert_eq!(with_load(&[5.0, 100.0, 100.0, 100.0, 0.0]).after(30).size(), Some(7));
    let lagging = with_load(&[5.0, 200.0, 200.0, 0.0, 0.0]).with("lag.millis", &[0.0, 0.0, 0.0, 0.0, 60_000.0]);
    assert_eq!(lagging.after(30).size(), Some(7));
}

#[test]
fn hot_shard_adds_no_members_and_is_no_demand_for_more() {
    let scale = "bounds: {min: 3, max: 7}, target: {requestsPerSecond: 15}";
    let with_shares = |shares: &[f64]| {
        Cluster::postgresql(3, scale).with(REQUESTS, &[0.0, 40.0, 40.0]).with("requests.hotspotPercent", shares)
    };
    let replicas = |Cluster { world }: &Cluster| {
        let sample = Sample::of(&world.member_reports(), &world.admin, &world.health);
        let demand = world.policy.scale.target.demands(&sample)[0];
        demand.replicas_for(demand.shared)
    };
    let hot = with_shares(&[0.0, 100.0, 95.0]);
    hot.after(30).assert_rule("target-out", RuleState::Unshared, "one part of the data has that load");
    assert_eq!((hot.after(30).size(), replicas(&hot)), (None, 2));
    let divisible = with_shares(&[0.0, 100.0, 50.0]);
    assert_eq!((divisible.after(30).size(), replicas(&divisible)), (Some(5), 6));
}

#[test]
fn rule_keeps_three_voters_and_the_requested_size_unless_a_minimum_is_written() {
    let rules = format!("rules: [{IDLE}]");
    assert_eq!(Cluster::postgresql(5, &rules).after(30).size(), Some(3));
    Cluster::postgresql(3, &rules).after(30).assert_rule("idle", RuleState::Met, "");
    assert_eq!(Cluster::postgresql(3, &format!("bounds: {{min: 1}}, {rules}")).after(30).size(), Some(1));
    let mut declared = Cluster::postgresql(5, &rules);
    declared.world.set.requests.insert("members".into(), "5".into());
    crate::world::record(&mut declared.world).size_declared_on = Some(declared.world.set.object.uid.clone());
    assert_eq!(declared.after(30).size(), None);
}

#[test]
fn rule_stops_at_the_limit_of_the_database() {
    let rules = "rules: [{name: more, when: 'true', add: 4}]";
    assert_eq!(Cluster::postgresql(7, rules).after(30).size(), Some(9));
    Cluster::postgresql(9, rules).after(30).assert_rule("more", RuleState::Held, "at most 9");
    assert_eq!(Cluster::of(&mongodb::TRAITS, 7, &rules.replace('4', "1")).after(30).size(), Some(8));
}

#[test]
fn rule_on_a_fact_that_the_database_lacks_is_reported_and_vetoes_nothing() {
    let cluster =
        Cluster::postgresql(5, &format!("rules: [{{name: heap, when: heap.usedPercent.max > 80, add: 1}}, {IDLE}]"));
    let pass = cluster.after(30);
    assert_eq!(pass.size(), Some(3));
    pass.assert_rule("heap", RuleState::Unknown, "which this database does not report");
}

#[test]
fn removal_needs_every_fact_and_says_which_is_missing() {
    let rules = format!("rules: [{{name: busy, when: cpu.cores.max > 8, add: 1}}, {IDLE}]");
    let pass = Cluster::postgresql(5, &rules).with("cpu.cores", &[1.0; 4]).after(30);
    pass.assert_rule("busy", RuleState::Unknown, "c-4 does not report `cpu.cores`");
    pass.assert_rule("idle", RuleState::Held, "rule busy, which adds members, is unknown");
    assert!(waits_for(&pass.plan, Rule::PolicyRule));
    let rules = "rules: [{name: idle, when: cpu.cores.min < 2, remove: 1}]";
    Cluster::postgresql(5, rules).with("cpu.cores", &[1.0; 4]).after(30).assert_rule("idle", RuleState::Unknown, "c-4");
}

#[test]
fn etcd_is_not_scaled_for_load() {
    let pass = Cluster::of(&etcd::TRAITS, 3, TARGET).with(CPU, &[90.0; 3]).after(30);
    assert_eq!(pass.size(), None);
    pass.assert_rule("target-out", RuleState::Held, "do not make this database faster");
}

#[test]
fn schedule_raises_the_size_in_its_zone_and_lowers_it_afterwards() {
    let scale =
        "bounds: {min: 3}, timeZone: Asia/Tokyo, schedule: [{min: 7, days: Mon-Fri, from: '22:00', to: '06:30'}]";
    let at = |size, tokyo_hours: u64| {
        let mut cluster = Cluster::postgresql(size, scale);
        cluster.world.clock = Some(MONDAY + tokyo_hours * HOUR - 9 * HOUR);
        cluster.after(30).size()
    };
    assert_eq!(
        [at(3, 3), at(3, 21), at(3, 22), at(3, 5 * 24 + 6), at(3, 5 * 24 + 22)],
        [None, None, Some(7), Some(7), None]
    );
    assert_eq!([at(7, 24 + 6), at(7, 24 + 7)], [None, Some(3)]);
}

/// The half hours from midnight UTC on this day in which a period in Berlin asks for members.
fn half_hours_in_period(day: &str, from: &str, to: &str) -> Vec<u64> {
    let scale =
        format!("bounds: {{min: 3}}, timeZone: Europe/Berlin, schedule: [{{min: 5, from: '{from}', to: '{to}'}}]");
    let mut cluster = Cluster::postgresql(3, &scale);
    let midnight = parse_rfc3339(&format!("{day}T00:00:00Z")).expect("a date");
    let mut asks = |half_hours: &u64| {
        cluster.world.clock = Some(midnight + half_hours * HOUR / 2);
        cluster.after(30).size() == Some(5)
    };
    (0..7).filter(&mut asks).collect()
}

#[test]
fn period_in_the_skipped_hour_applies_an_hour_later() {
    assert_eq!(half_hours_in_period("2027-03-28", "02:00", "03:00"), [2, 3]);
    assert_eq!(half_hours_in_period("2027-03-28", "03:00", "03:30"), [2]);
    assert_eq!(half_hours_in_period("2027-03-29", "02:00", "03:00"), [0, 1]);
}

#[test]
fn period_begins_and_ends_once_in_the_repeated_hour() {
    assert_eq!(half_hours_in_period("2027-10-31", "02:30", "03:30"), [1, 2, 3, 4]);
    assert_eq!(half_hours_in_period("2027-10-31", "01:00", "02:30"), [0]);
}

#[test]
fn rule_has_no_due_time_until_its_cooldown_begins() {
    let mut cluster = Cluster::postgresql(3, TARGET).with(CPU, &[10.0, 70.0, 80.0]);
    cluster.world.set.replicas = 5;
    for (minutes, state) in [(1, RuleState::Pending), (3, RuleState::Held)] {
        let status = cluster.after(minutes).statuses.remove(1);
        assert_eq!((status.state, status.due_at), (state, None));
    }
}

#[test]
fn volumes_grow_beside_a_member_that_is_down_and_outside_a_window() {
    let mut cluster = Cluster::postgresql(3, "volumes: {max: 500Gi}").filled(0, 9);
    cluster.world.pilots.remove(&name(2));
    Arc::make_mut(&mut cluster.world.policy).windows.schedule = Cron::parse("0 12 * * SUN").ok();
    assert_eq!(cluster.after(0).volumes(), None);
    assert_eq!(cluster.after(1).volumes().as_deref(), Some("12Gi"));
}

#[test]
fn stuck_pvc_of_a_member_that_is_down_does_not_stop_growth() {
    let mut cluster = Cluster::postgresql(3, "volumes: {max: 500Gi, step: 5Gi}").filled(0, 9);
    cluster.world.claims.get_mut(&name(2)).unwrap().size = Some(ClaimSize { requested: 10 << 30, capacity: 8 << 30 });
    cluster.after(10).assert_rule("volumes", RuleState::Held, "waiting for the expansion");
    cluster.world.pilots.remove(&name(2));
    assert_eq!(cluster.after(1).volumes().as_deref(), Some("15Gi"));
}

#[test]
fn cooldown_of_volumes_counts_from_the_last_growth() {
    let after = |grown_at: u64| {
        let mut cluster = Cluster::postgresql(3, "volumes: {max: 500Gi}").filled(0, 9);
        cluster.world.set.automation.grown_at = Some(grown_at);
        cluster.after(1).annotation(GROWN_AT)
    };
    let now = Some(rfc3339(MONDAY));
    assert_eq!([after(MONDAY - 299), after(MONDAY - 300), after(MONDAY + HOUR)], [None, now.clone(), now]);
}

#[test]
fn forecast_sizes_the_step_and_at_most_doubles_the_volumes() {
    let rule = "rules: [{name: g, when: disk.hoursUntilFull.min < 24, for: 0s, growVolumes: {toLast: 24h, max: 1Ti}}]";
    let with_hours =
        |hours| Cluster::postgresql(3, rule).with("disk.hoursUntilFull", &[hours, 8760.0]).after(0).volumes();
    assert_eq!([with_hours(30.0), with_hours(12.0), with_hours(0.1)], [None, Some("14Gi".into()), Some("20Gi".into())]);
}

#[test]
fn status_serializes_without_empty_fields() {
    let pass = Cluster::postgresql(3, TARGET).with(CPU, &[1.0, 2.0, 4.0]).after(0);
    let expected = r#"{"name":"target-out","state":"false","facts":{"replicas.cpu.sharedPercent.mean":3.0}}"#;
    assert_eq!(serde_json::json!(pass.statuses[1]), expected.parse::<Value>().unwrap());
}
