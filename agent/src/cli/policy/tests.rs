//! `pilot policy test` on recordings that are made up. The sandbox's scenario compares it with a real coordinator.

use super::recorded_world::{self, Deployment};
use super::report::Results;
use super::*;
use crate::cli::cluster::state::PilotState;
use crate::http::sample;
use crate::signs::facts::FactHistory;
use policies::policy::automation::measure::Measure;
use policies::policy::automation::sample::MemberSample;
use protocol::database::{Disk, RingMember, RingStatus};
use protocol::id::{Uid, Voter};
use protocol::scaling::RuleState;
use protocol::time::Timestamp;
use replay::Replay;
use serde_json::Value as Json;
use steps::pilot::state::MemberState;

const DEPLOYMENT: Deployment = Deployment { members: None, cpu_request: 500 };
/// A Monday at 00:00 UTC.
const MONDAY: u64 = 1_799_020_800;
const HOUR: u64 = 3600;
const FULL: &str = "rules: [{name: full, when: disk.usedPercent.max > 75, for: 15m, add: 1}]";

fn policy(scale: &str) -> Policy {
    DeclaredPolicy::read(&format!("policy: {{scale: {{{scale}}}}}"), "test").unwrap().policy
}

/// A healthy Cassandra cluster at this minute, with disks this full.
fn state(members: usize, minute: u64, used: u64) -> Json {
    let mut state = sample::healthy();
    let identity = |ordinal| sample::report(ordinal).database.identity.unwrap();
    let line = |ordinal| RingMember { identity: identity(ordinal), status: RingStatus::Normal, up: Some(true) };
    let member = |ordinal| {
        let mut report = sample::report(ordinal);
        report.ring = Some(RingMember::in_order((0..members).map(line).collect()));
        report.database.disk = Some(Disk { used: used << 30, total: 100 << 30 });
        let database = Some(report.database.clone());
        MemberState { name: sample::name(ordinal), database, report: Some(report.into()), ..state.members[0].clone() }
    };
    state.members = (0..members).map(member).collect();
    state.roster =
        (0..members).map(|ordinal| Voter { name: sample::name(ordinal), claim: Uid::new("claim") }).collect();
    state.me.now = Timestamp::from_millis(7_000 + minute * 60_000);
    let mut json = json!(state);
    json["time"] = json!(MONDAY + minute * 60);
    json
}

fn replay_text(scale: &str, text: &str, deployment: Deployment) -> Result<Results, String> {
    let mut replay = Replay::new(policy(scale));
    recording::feed(&mut replay, text.as_bytes(), deployment).map_err(|error| format!("{error:#}"))?;
    Ok(replay.results)
}

fn lines(states: &[Json]) -> String {
    states.iter().map(|state| format!("{state}\n\n")).collect()
}

fn replayed(scale: &str, states: &[Json]) -> Results {
    replay_text(scale, &lines(states), DEPLOYMENT).unwrap()
}

#[test]
fn rule_fires_after_its_duration_and_then_after_the_cooldown() {
    let states = [(0, 80), (10, 70), (12, 80), (30, 70), (31, 80), (200, 80)].map(|(at, used)| state(3, at, used));
    let results = replay_text(FULL, &(lines(&states) + "{\"version\":"), DEPLOYMENT).unwrap();
    assert_eq!((results.states, results.seconds), (6, 200 * 60));
    assert_eq!(results.rules[0].fired_at, [27 * 60, 57 * 60]);
    let action = &results.rules[0].actions[0];
    assert!(action.starts_with("scaling orders from 3 to 4 members, because"), "{action}");
}

#[test]
fn single_state_shows_each_value_with_its_facts() {
    let rules = "rules: [{name: full, when: disk.usedPercent.max > 75, for: 15m, add: 1}, \
                 {name: slow, when: reads.latencyMillis.max > 9, for: 0s, condition: slow}]";
    let text = replayed(rules, &[state(3, 0, 80)]).render();
    assert!(text.contains("true, but not yet for 15m\n    disk.usedPercent.max = 80\n"), "{text}");
    assert!(text.contains("do not report `reads.latencyMillis`\n    reads.latencyMillis.max = unknown\n"), "{text}");
}

#[test]
fn rule_for_load_adds_no_member_to_etcd() {
    let busy = |family: &str| {
        let mut state = state(3, 0, 10);
        state["family"] = json!(family);
        for ordinal in 0..3 {
            state["health"][sample::name(ordinal).as_str()] = json!({ "facts": { "requests.perSecond": 50 } });
        }
        replayed("rules: [{name: busy, when: requests.perSecond.max > 1, for: 0s, add: 1}]", &[state])
    };
    assert_eq!(busy("cassandra").rules[0].fired_at, [0]);
    let etcd = busy("etcd");
    assert_eq!((etcd.rules[0].fired_at.len(), etcd.rules[0].state), (0, RuleState::Held));
    assert!(etcd.render().contains("more members do not make this database faster"), "{}", etcd.render());
}

#[test]
fn daily_schedule_starts_and_ends_every_day() {
    let schedule = "bounds: {min: 3}, schedule: [{min: 5, from: '01:00', to: '02:00'}]";
    let two_nights = |members| replayed(schedule, &[state(members, 0, 10), state(members, 27 * 60, 10)]);
    let hours = |results: &Results, name: &str| -> Vec<u64> {
        let result = results.rules.iter().find(|result| result.rule.name == name).unwrap();
        result.fired_at.iter().map(|seconds| seconds / HOUR).collect()
    };
    assert_eq!(hours(&two_nights(3), "schedule-1"), [1, 25]);
    assert_eq!(hours(&two_nights(5), "schedule-end"), [0, 2, 26]);
}

#[test]
fn guards_of_the_coordinator_hold_a_rule() {
    let held = |change: &dyn Fn(&mut Json)| {
        let mut state = state(3, 0, 80);
        change(&mut state);
        let results = replayed(&FULL.replace("15m", "0s"), &[state]);
        assert!(results.rules[0].fired_at.is_empty(), "{}", results.render());
        results.rules[0].held_back_by.clone().unwrap()
    };
    let starting = held(&|state| state["members"][2]["report"]["database"]["phase"] = json!("starting"));
    assert!(starting.contains("orders-2 is starting"), "{starting}");
    let paused = held(&|state| state["maintenance"] = json!({ "paused": true }));
    assert!(paused.contains("pause"), "{paused}");
    let joining = held(&|state| state["operation"] = json!(sample::state().operation));
    assert!(joining.contains("op-12"), "{joining}");
}

#[test]
fn target_keeps_the_members_of_the_values() {
    let fired = |members| {
        let mut state = state(5, 0, 10);
        for ordinal in 0..5 {
            state["health"][sample::name(ordinal).as_str()] = json!({ "facts": { "requests.perSecond": 1 } });
        }
        let target = "target: {requestsPerSecond: 100, removeAfter: 1m}";
        let mut later = state.clone();
        later["self"]["now"] = json!(7_000 + HOUR * 1000);
        let results = replay_text(target, &lines(&[state, later]), Deployment { members: Some(members), ..DEPLOYMENT });
        results.unwrap().rules.iter().map(|result| result.fired_at.len()).sum::<usize>()
    };
    assert_eq!([fired(3), fired(5)], [1, 0]);
}

#[test]
fn volumes_and_conditions_fire_once_while_they_stay_true() {
    let scale =
        "volumes: {max: 500Gi}, rules: [{name: full, when: disk.usedPercent.max > 75, for: 1m, condition: full}]";
    let states = [(0, 90), (60, 10), (120, 90), (180, 90)].map(|(minute, used)| state(3, minute, used));
    let results = replayed(scale, &states);
    assert_eq!(results.rules[0].fired_at, [60, 2 * HOUR + 60]);
    assert_eq!(results.rules[1].actions.len(), 2, "{}", results.render());
    assert!(
        results.rules[1].actions[0].starts_with("growing the volumes of orders from 100Gi"),
        "{}",
        results.render()
    );
}

#[test]
fn last_hour_has_the_facts_of_each_moment() {
    let state = PilotState::try_from(state(3, 60, 10)).unwrap();
    let present = recorded_world::of(state, &policies::database::cassandra::TRAITS, DEPLOYMENT, None);
    let history = |ordinal: usize| {
        let mut history = FactHistory::default();
        // The pilot of the last member has restarted after ten minutes.
        for second in (if ordinal == 2 { 600 } else { 0 }..HOUR).step_by(5) {
            let values = [(Measure::DiskPercent, if second < 1800 { 80.0 } else { 10.0 })].into();
            let member = MemberSample { is_serving: true, values, ..MemberSample::unreachable(sample::name(ordinal)) };
            history.record(MONDAY + second, &member);
        }
        (sample::name(ordinal), Some(history))
    };
    let mut replay = Replay::new(policy(&FULL.replace("15m", "1m")));
    last_hour::run(&mut replay, &present, &(0..3).map(history).collect()).unwrap();
    assert_eq!(replay.results.rules[0].fired_at, [600]);
    assert_eq!(replay.results.rules[0].state, RuleState::False);
}

#[test]
fn other_input_is_refused() {
    let error = |text: &str| replay_text(FULL, text, DEPLOYMENT).unwrap_err();
    assert!(error("").contains("empty"));
    assert!(error(&(lines(&[state(3, 0, 1)]) + "<html>")).starts_with("document 2 is not"));
    assert!(error("[1, 2]").starts_with("document 1 is not"));
    let mut unknown = state(3, 0, 1);
    unknown["family"] = json!("oracle");
    assert!(error(&lines(&[unknown])).contains("its database is unknown"));
}

#[test]
fn written_default_minimum_is_a_difference() {
    let with_minimum = |min: u32| policy(&format!("bounds: {{min: {min}}}"));
    let change = written_minimum(&Policy::default(), &with_minimum(1)).unwrap();
    assert!(change.to_string().starts_with("spec.scale.bounds.min from 3 to 1"), "{change}");
    assert!(written_minimum(&with_minimum(1), &with_minimum(1)).is_none());
    assert!(written_minimum(&Policy::default(), &with_minimum(2)).is_none(), "the values differ anyway");
}
