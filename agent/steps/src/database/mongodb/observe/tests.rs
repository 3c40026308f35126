use super::super::fixtures::{falls_behind, id, voters, voters_and};
use super::*;

fn seen_by(number: usize, members: Vec<Member>) -> Observation {
    Observation::new(id(number), members[number].state, members)
}

fn line_of(seen: &Observation, number: usize) -> Option<(RingStatus, Option<bool>)> {
    let ring = seen.state().ring.expect("a ring");
    ring.iter().find(|line| line.identity == id(number)).map(|line| (line.status, line.up))
}

#[test]
fn joiner_asks_for_admission_once_it_has_caught_up() {
    let syncing = seen_by(2, voters_and(2, Standing::Joining, State::Startup2));
    assert_eq!(syncing.state().phase, DatabasePhase::Joining);
    assert!(syncing.report().due.is_empty());
    let mut synced = seen_by(2, voters_and(2, Standing::Joining, State::Secondary));
    assert_eq!(synced.state().phase, DatabasePhase::Joining);
    assert_eq!(synced.report().due, [Goal::Admit]);
    falls_behind(&mut synced.members[2]);
    assert!(synced.report().due.is_empty());
}

#[test]
fn initial_sync_is_a_join_even_without_a_login() {
    let mut seen = Observation::new(id(2), State::Startup2, Vec::new());
    assert_eq!(seen.state().phase, DatabasePhase::Starting);
    seen.is_syncing = true;
    seen.denied = Some("no such user".to_owned());
    assert_eq!(seen.state().phase, DatabasePhase::Joining);
}

#[test]
fn eighth_member_serves_without_a_vote() {
    let members = voters_and(7, Standing::Spare, State::Secondary);
    assert_eq!(line_of(&seen_by(0, members.clone()), 7), Some((RingStatus::Normal, Some(true))));
    let mut seen = seen_by(7, members);
    assert_eq!(seen.state().phase, DatabasePhase::Serving);
    assert!(!seen.report().voter);
    seen.members[0].state = State::Down;
    assert_eq!(seen.report().role, Some(MemberRole::Secondary), "it is known not to vote");
}

#[test]
fn survivor_reports_its_position_after_the_time_for_an_election() {
    let mut seen = seen_by(1, voters_and(2, Standing::Voter, State::Down));
    seen.members[0].state = State::Down;
    seen.had_quorum = true;
    assert_eq!(seen.state().phase, DatabasePhase::Serving);
    assert_eq!(seen.report().available, None);
    assert_eq!(seen.report().position, None);
    assert_eq!(seen.report().health.map(|health| health.level), Some(HealthLevel::Unavailable));
    seen.had_quorum = false;
    assert_eq!(seen.state().phase, DatabasePhase::Starting);
    assert!(seen.report().position.is_some());
}

#[test]
fn primary_that_only_a_stale_member_elects_is_a_survivor() {
    let mut members = voters_and(2, Standing::Voter, State::Down);
    members[1].state = State::Recovering;
    let report = seen_by(0, members).report();
    assert_eq!(report.available, None);
    assert!(report.position.is_some());
}

#[test]
fn stale_member_says_so_and_counts_as_down() {
    let members = voters_and(2, Standing::Voter, State::Recovering);
    assert_eq!(line_of(&seen_by(0, members.clone()), 2), Some((RingStatus::Normal, Some(false))));
    let mut seen = seen_by(2, members);
    assert!(!seen.report().stale);
    seen.is_stale = true;
    assert!(seen.report().stale);
    assert_eq!(seen.report().position, None);
    seen.members[0].state = State::Down;
    assert!(!seen.report().stale, "without a primary it is a survivor");
    assert!(seen.report().position.is_some());
}

#[test]
fn member_has_left_only_if_its_configuration_omits_it() {
    let phase = |members| Observation::new(id(2), State::Removed, members).state().phase;
    assert_eq!(phase(voters(2)), DatabasePhase::Left);
    assert_eq!(phase(voters(3)), DatabasePhase::Starting);
    assert_eq!(phase(Vec::new()), DatabasePhase::Starting);
}

#[test]
fn member_under_another_id_keeps_its_role_and_names_its_own() {
    let report = Observation::new(id(9), State::Primary, voters(3)).report();
    assert_eq!(report.role, Some(MemberRole::Primary));
    let health = report.health.expect("a health");
    assert_eq!(health.level, HealthLevel::Degraded);
    assert!(health.remedy.contains(&format!("_id: {}", id(9))), "{}", health.remedy);
}

#[test]
fn only_a_full_oplog_with_a_short_window_holds_a_restart() {
    let dispensable = |count, is_full, minutes: u64| {
        let mut seen = seen_by(0, voters(count));
        seen.is_oplog_full = is_full;
        seen.oplog_window = Some(Duration::from_secs(minutes * 60));
        seen.state().dispensable
    };
    assert_eq!(dispensable(3, true, 1), Some(false));
    assert_eq!(dispensable(3, true, 60), Some(true));
    assert_eq!(dispensable(3, false, 1), Some(true));
    assert_eq!(dispensable(1, true, 1), Some(true));
}

#[test]
fn locked_member_has_not_caught_up() {
    let mut seen = seen_by(1, voters(3));
    assert_eq!(seen.report().lag.map(|lag| lag.caught_up), Some(true));
    seen.is_locked = true;
    assert_eq!(seen.report().lag.map(|lag| lag.caught_up), Some(false));
}

#[test]
fn arbiter_raises_a_condition_and_is_not_in_the_ring() {
    let seen = seen_by(0, voters_and(2, Standing::Arbiter, State::Arbiter));
    assert_eq!(line_of(&seen, 2), None);
    assert!(seen.report().conditions.contains_key(ARBITER_PRESENT));
    assert_eq!(seen.report().health.map(|health| health.level), Some(HealthLevel::Healthy));
}
