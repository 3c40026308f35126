use super::*;
use crate::database::mysql::fixtures::{id, peers, view};
use crate::database::mysql::join::Course;
use crate::database::mysql::step_down;

fn open(ordinal: u8, view: &View, answering: &[u8]) -> Observation {
    Observation { is_open: true, peers: peers(view, answering), ..Observation::new(id(ordinal), view.clone()) }
}

#[test]
fn primary_is_reported_only_with_a_majority_behind_it() {
    let five = view(1, 5, &[0, 1, 2, 3, 4]);
    assert_eq!(open(0, &five, &[1]).report().role, None);
    assert_eq!(open(0, &five, &[1, 4]).report().role, Some(MemberRole::Primary));
    assert_eq!(open(0, &view(1, 1, &[0]), &[]).report().role, Some(MemberRole::Primary));
}

#[test]
fn thawed_primary_does_not_serve_once_a_peer_has_a_later_view() {
    let mut thawed = open(0, &view(1, 3, &[0, 1, 2]), &[]);
    for later in [view(1, 4, &[1, 2]), view(2, 1, &[1])] {
        thawed.peers = peers(&later, &[1]);
        assert!(!thawed.may_serve());
        assert_eq!(thawed.state().phase, DatabasePhase::Starting);
        assert_eq!(thawed.state().ring, None);
        assert_eq!(thawed.report().role, None);
    }
}

#[test]
fn new_primary_is_not_outvoted_by_the_thawed_one() {
    let mut elected = open(1, &view(1, 4, &[1, 2]), &[2]);
    elected.peers.extend(peers(&view(1, 3, &[0, 1, 2]), &[0]));
    assert_eq!(elected.report().role, Some(MemberRole::Primary));
}

#[test]
fn member_with_a_stalled_link_is_degraded_and_must_stay() {
    let mut seen = open(1, &view(1, 3, &[0, 1, 2]), &[0]);
    let verdict = |seen: &Observation| (seen.report().health.unwrap().level, seen.state().dispensable);
    assert_eq!(verdict(&seen), (HealthLevel::Healthy, Some(true)));
    seen.stalled_link = Some("mysql-2:3306".to_owned());
    assert_eq!(verdict(&seen), (HealthLevel::Degraded, Some(false)));
}

#[test]
fn member_of_a_minority_does_not_serve() {
    let mut minority = view(1, 2, &[0, 1]);
    minority.members[1].state = State::Unreachable;
    assert_eq!(open(0, &minority, &[]).state().phase, DatabasePhase::Starting);
}

#[test]
fn newer_series_cannot_be_appointed_while_an_older_member_remains() {
    let mut mixed = view(1, 3, &[0, 1, 2]);
    mixed.members[1].version = "9.6.0".to_owned();
    assert!(!open(0, &mixed, &[1]).report().cannot_hand_over);
    mixed.members[2].version = "9.6.0".to_owned();
    assert!(open(0, &mixed, &[1]).report().cannot_hand_over);
}

#[test]
fn secondary_with_nothing_to_apply_lags_by_no_time() {
    let secondary = open(1, &view(1, 2, &[0, 1]), &[]);
    assert_eq!(secondary.report().lag.and_then(|lag| lag.millis), Some(0));
}

#[test]
fn delay_decides_whether_a_secondary_has_caught_up() {
    let mut secondary = open(1, &view(1, 2, &[0, 1]), &[]);
    secondary.backlog = 5_000;
    assert_eq!(secondary.report().lag, Some(Lag::new(5_000, false)));
    secondary.delay = Some(Duration::from_millis(300));
    assert!(secondary.report().lag.is_some_and(|lag| lag.caught_up));
    secondary.backlog = 1;
    secondary.delay = Some(Duration::from_secs(60));
    assert!(secondary.report().lag.is_some_and(|lag| !lag.caught_up));
}

#[test]
fn standalone_server_serves_and_names_its_tables_briefly() {
    let mut adopted = open(0, &View::default(), &[]);
    adopted.is_standalone = true;
    adopted.unsupported_tables = (0..100).map(|number| format!("shop.log{number} (no primary key)")).collect();
    let report = adopted.report();
    assert_eq!(adopted.state().phase, DatabasePhase::Serving);
    assert_eq!(report.role, Some(MemberRole::Primary));
    let message = &report.conditions[UNSUPPORTED_TABLES];
    assert!(message.contains("shop.log0 (no primary key)") && message.contains("and 92 more"), "{message}");
    assert!(serde_json::to_string(&report).expect("it serializes").len() < 1_000);
}

#[test]
fn member_is_outside_only_while_nothing_can_bring_it_into_a_group() {
    let standing = |seen: &Observation| seen.report().group.expect("a group report").standing;
    let mut seen = open(0, &view(1, 2, &[0, 1]), &[]);
    assert_eq!(standing(&seen), Standing::Active);
    seen.view.members[1].state = State::Unreachable;
    assert_eq!(standing(&seen), Standing::Changing);
    seen.view.members[0].state = State::Error;
    assert_eq!(standing(&seen), Standing::Outside);
    seen.is_changing = true;
    assert_eq!(standing(&seen), Standing::Changing);
}

#[test]
fn read_only_primary_is_not_healthy() {
    let mut primary = open(0, &view(1, 1, &[0]), &[]);
    for (is_read_only, level) in [(false, HealthLevel::Healthy), (true, HealthLevel::Degraded)] {
        primary.is_read_only = is_read_only;
        assert_eq!(primary.health().level, level);
    }
}

#[test]
fn member_with_a_conflict_is_diverged() {
    let mut seen = Observation::new(id(0), View::default());
    seen.obstacle = Some(Obstacle::Conflict(1062));
    let report = seen.report();
    assert!(report.diverged.is_some_and(|changes| changes.contains("error 1062")));
    assert!(!report.stale);
}

#[test]
fn unrecorded_joiner_admits_no_clients_and_steps_down_if_it_can() {
    let cases: [(&[u8], Course); 3] = [(&[0, 1], Course::Stay), (&[1, 0], Course::Leave), (&[1], Course::Stay)];
    for (members, course) in cases {
        let mut joiner = open(1, &view(1, 2, members), &[]);
        assert!(joiner.may_serve());
        assert_eq!(step_down::course(&joiner), Course::Stay);
        joiner.is_new = true;
        assert!(!joiner.may_serve());
        assert_eq!(step_down::course(&joiner), course);
        assert_eq!(joiner.state().phase, DatabasePhase::Joining);
        assert!(joiner.state().ring.is_some());
    }
}
