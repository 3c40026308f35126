//! Whole clusters in simulated time.

mod cluster;
mod fitness;
mod upgrade;

use super::{Input, Refusal, Request, Voter};
use crate::database::postgresql::Lineage;
use crate::database::postgresql::identity::identity;
use crate::database::postgresql::members::Address;
use crate::database::postgresql::observation::{Activity, Observation, Receiver, Work};
use cluster::{Cluster, id};
use election::command::{Role, Status};
use election::pilot::Memory;
use election::{Lsn, Position, Term, gate};
use policies::database::postgresql::position;
use protocol::admin::{Goal, HealthLevel, MemberRole};
use protocol::database::DatabasePhase;
use protocol::time::Timestamp;
use std::time::Duration;

/// The primary, and its standbys.
fn roles(cluster: &Cluster) -> (usize, Vec<usize>) {
    let primary = cluster.primary().expect("a primary");
    (primary, (0..cluster.nodes.len()).filter(|index| *index != primary).collect())
}

fn phase(cluster: &Cluster, index: usize) -> DatabasePhase {
    cluster.nodes[index].voter.state().phase
}

fn lists(cluster: &Cluster, observer: usize, member: usize) -> bool {
    let ring = cluster.nodes[observer].voter.state().ring.expect("a ring");
    ring.iter().any(|line| line.identity == identity(id(member)))
}

#[test]
fn idle_cluster_keeps_its_term_and_its_reports() {
    let mut cluster = Cluster::of(3);
    let reports = |cluster: &Cluster| cluster.nodes.iter().map(|node| node.voter.report()).collect::<Vec<_>>();
    let before = reports(&cluster);
    cluster.run(20_000);
    assert_eq!(reports(&cluster), before);
    assert_eq!(before.iter().filter(|report| report.role == Some(MemberRole::Primary)).count(), 1);
    assert!(before.iter().all(|report| report.health.as_ref().unwrap().level == HealthLevel::Healthy));
}

#[test]
fn joiner_has_no_vote_until_it_is_admitted() {
    let mut cluster = Cluster::of(1);
    cluster.add_joiner();
    cluster.run(10_000);
    assert_eq!(cluster.nodes[1].voter.lineage(), Some(Lineage(7)));
    assert_eq!(phase(&cluster, 1), DatabasePhase::Joining);
    assert_eq!(cluster.nodes[1].voter.report().due, [Goal::Admit]);
    assert!(!lists(&cluster, 0, 1));
}

#[test]
fn killed_primary_is_replaced_on_evidence_and_rejoins() {
    let mut cluster = Cluster::of(3);
    let (primary, standbys) = roles(&cluster);
    let term = cluster.term();
    cluster.kill(primary);
    cluster.until(800, |cluster| {
        assert!(standbys.iter().all(|standby| phase(cluster, *standby) == DatabasePhase::Serving));
        cluster.primary().is_some()
    });
    cluster.start(primary);
    cluster.until(3_000, Cluster::is_healthy);
    assert_eq!(cluster.term(), term + 1);
}

#[test]
fn frozen_primary_is_replaced_after_the_timeout() {
    let mut cluster = Cluster::of(3);
    let (primary, _) = roles(&cluster);
    let term = cluster.term();
    cluster.nodes[primary].is_frozen = true;
    let waited = cluster.until(4_500, |cluster| cluster.primary().is_some());
    assert!(waited >= 3_000, "{waited} ms");
    cluster.nodes[primary].is_frozen = false;
    cluster.until(3_000, Cluster::is_healthy);
    assert_eq!(cluster.term(), term + 1);
}

#[test]
fn dead_or_restarted_pilots_cause_no_election() {
    let mut cluster = Cluster::of(3);
    let (primary, standbys) = roles(&cluster);
    let term = cluster.term();
    cluster.nodes[primary].pilot_runs = false;
    cluster.run(15_000);
    assert_eq!(cluster.nodes[standbys[0]].voter.report().available, Some(true));
    for index in 0..3 {
        cluster.restart_pilot(index);
    }
    cluster.run(15_000);
    assert!(cluster.is_healthy());
    assert_eq!((cluster.term(), cluster.primary()), (term, Some(primary)));
}

#[test]
fn restarted_standby_hears_of_a_primary_without_a_pilot_from_another_standby() {
    let mut cluster = Cluster::of(3);
    let (primary, standbys) = roles(&cluster);
    let term = cluster.term();
    cluster.nodes[primary].pilot_runs = false;
    cluster.kill(standbys[0]);
    cluster.start(standbys[0]);
    cluster.until(4_000, |cluster| phase(cluster, standbys[0]) == DatabasePhase::Serving);
    cluster.kill(standbys[1]);
    cluster.run(10_000);
    assert_eq!(cluster.nodes[standbys[0]].voter.report().available, Some(true));
    assert_eq!(cluster.term(), term);
}

#[test]
fn only_standby_recalls_the_primary_of_its_own_term() {
    let mut cluster = Cluster::of(2);
    let (primary, standbys) = roles(&cluster);
    let standby = standbys[0];
    let known = cluster.nodes[standby].voter.known_primary().expect("a primary");
    cluster.nodes[primary].pilot_runs = false;
    cluster.kill(standby);
    cluster.start(standby);
    cluster.run(3_000);
    let mut earlier = known.clone();
    earlier.source.history.timeline.0 -= 1;
    assert!(!cluster.nodes[standby].voter.can_recall(&earlier));
    cluster.tell(standby, Input::Recalled(Box::new(known)));
    cluster.run(10_000);
    assert_eq!(cluster.nodes[standby].voter.report().available, Some(true));
    assert!(cluster.nodes[standby].voter.address_of(id(primary)).is_some());
}

#[test]
fn standby_that_streams_without_replaying_is_not_healthy() {
    let mut cluster = Cluster::of(3);
    let standby = roles(&cluster).1[0];
    let mut seen = cluster.nodes[standby].voter.observation().expect("an observation").clone();
    seen.received = Some(Lsn(1 << 30));
    cluster.tell(standby, Input::Observation(Box::new(seen)));
    assert_eq!(cluster.nodes[standby].voter.report().health.map(|health| health.level), Some(HealthLevel::Degraded));
}

#[test]
fn standby_keeps_its_reads_only_while_it_reconnects() {
    let cluster = Cluster::of(3);
    let mut voter = cluster.nodes[roles(&cluster).1[0]].voter.clone();
    let mut seen = voter.observation().expect("an observation").clone();
    let course = [
        (0, Receiver::Idle, true),
        (10, Receiver::Streaming, true),
        (20, Receiver::Refused, false),
        (1_000, Receiver::Idle, true),
        (2_100, Receiver::Idle, false),
    ];
    for (millis, receiver, gets_reads) in course {
        seen.receiver = receiver;
        let _ = voter.handle(Timestamp::from_millis(cluster.now + millis), Input::Observation(Box::new(seen.clone())));
        assert!(voter.commits());
        assert_eq!(voter.report().lag.map(|lag| lag.caught_up), Some(gets_reads), "after {millis} ms");
        assert_eq!(voter.is_caught_up(), receiver == Receiver::Streaming);
    }
}

#[test]
fn slow_reconnection_in_a_change_of_voters_gets_the_whole_timeout() {
    let mut cluster = Cluster::of(4);
    let (_, standbys) = roles(&cluster);
    cluster.request(standbys[0], Request::Leave);
    cluster.until(3_000, |cluster| cluster.nodes[standbys[1]].voter.members().len() == 3);
    // Its WAL sender has ended, and the primary's pilot gets no time to run.
    let mut voter = cluster.nodes[standbys[1]].voter.clone();
    let mut seen = voter.observation().expect("an observation").clone();
    seen.receiver = Receiver::Idle;
    let timed_out = (0..5_000).step_by(100).find(|millis| {
        let _ = voter.handle(Timestamp::from_millis(cluster.now + millis), Input::Observation(Box::new(seen.clone())));
        voter.pilot.is_canvassing()
    });
    assert!(timed_out >= Some(3_000), "{timed_out:?}");
}

#[test]
fn member_that_clones_has_no_data_only_once_its_primary_is_gone() {
    let mut cluster = Cluster::of(2);
    let (primary, standbys) = roles(&cluster);
    let standby = standbys[0];
    let mut status = Status::default();
    let cloning = Observation { activity: Some(Activity::new(Work::Clone)), ..Observation::default() };
    cluster.kill(standby);
    cluster.nodes[standby].pilot_runs = true;
    for expected in [None, Some(0)] {
        cluster.run(6_000);
        status.term = cluster.nodes[standby].voter.memory().promised;
        cluster.tell(standby, Input::Status(status.clone()));
        cluster.tell(standby, Input::Observation(Box::new(cloning.clone())));
        assert_eq!(cluster.nodes[standby].voter.report().position, expected);
        cluster.kill(primary);
    }
}

#[test]
fn members_that_all_restart_do_not_wait_for_the_timeout() {
    for size in [1, 2, 3, 5] {
        let mut cluster = Cluster::of(size);
        for index in 0..size {
            cluster.kill(index);
            cluster.start(index);
        }
        cluster.until(2_000, Cluster::is_healthy);
    }
}

#[test]
fn standbys_that_restart_without_their_primary_elect_one() {
    let mut cluster = Cluster::of(3);
    let (primary, standbys) = roles(&cluster);
    cluster.kill(primary);
    for standby in standbys {
        cluster.kill(standby);
        cluster.start(standby);
    }
    cluster.until(2_500, |cluster| cluster.primary().is_some());
}

#[test]
fn long_replay_that_the_majority_needs_is_not_interrupted() {
    let mut cluster = Cluster::of(3);
    let (primary, standbys) = roles(&cluster);
    let term = cluster.term();
    cluster.nodes[standbys[0]].replays_until = cluster.now + 30_000;
    cluster.kill(primary);
    cluster.until(31_000, |cluster| cluster.primary().is_some());
    assert_eq!(cluster.term(), term + 1);
}

#[test]
fn long_replay_of_a_spare_member_does_not_delay_a_failover() {
    let mut cluster = Cluster::of(5);
    let (primary, standbys) = roles(&cluster);
    cluster.nodes[standbys[0]].replays_until = u64::MAX;
    cluster.kill(standbys[0]);
    cluster.start(standbys[0]);
    cluster.kill(primary);
    cluster.until(800, |cluster| cluster.primary().is_some());
}

#[test]
fn restarted_primary_counts_towards_the_majority_that_need_not_wait() {
    let mut cluster = Cluster::of(3);
    let (_, standbys) = roles(&cluster);
    cluster.nodes[standbys[0]].replays_until = u64::MAX;
    for index in 0..3 {
        cluster.kill(index);
        cluster.start(index);
    }
    cluster.until(2_000, |cluster| cluster.primary().is_some());
}

#[test]
fn learner_with_a_lower_id_does_not_delay_a_failover() {
    let mut cluster = Cluster::of(4);
    cluster.request(0, Request::HandOver(id(3)));
    cluster.run(2_000);
    cluster.request(3, Request::Remove(id(0)));
    cluster.run(2_000);
    assert_eq!(phase(&cluster, 0), DatabasePhase::Joining);
    cluster.kill(3);
    cluster.until(800, |cluster| cluster.primary().is_some());
}

#[test]
fn member_without_a_supervisor_reports_no_identity() {
    let mut cluster = Cluster::of(1);
    assert_eq!(cluster.nodes[0].voter.state().identity, Some(identity(id(0))));
    cluster.tell(0, Input::Unlinked);
    assert_eq!(cluster.nodes[0].voter.state().identity, None);
}

#[test]
fn survivor_that_has_left_the_list_reports_its_position() {
    let mut cluster = Cluster::of(3);
    let (primary, standbys) = roles(&cluster);
    let term = cluster.term();
    cluster.request(standbys[0], Request::Leave);
    cluster.until(2_000, |cluster| phase(cluster, standbys[0]) == DatabasePhase::Left);
    cluster.kill(primary);
    cluster.kill(standbys[1]);
    cluster.run(10_000);
    let position = cluster.nodes[standbys[0]].voter.report().position;
    assert_eq!(position.map(|position| position >> 48), Some(u64::from(term)));
}

#[test]
fn survivor_whose_clone_keeps_failing_reports_what_it_has() {
    let end = Position { timeline: Term(2), lsn: Lsn(640) };
    for (role, expected) in [(Role::Sealed(end), position(2, 640)), (Role::Unavailable, 0)] {
        let now = Timestamp::from_millis(0);
        let memory = Memory::joiner(id(0));
        let mut voter = Voter::new(now, memory, None, Address::default(), Duration::from_secs(4));
        let cloning = Status { role, ..Status::default() };
        let copying = Observation { activity: Some(Activity::new(Work::Clone)), ..Observation::default() };
        let failed = Observation { failure: Some("refused".to_owned()), ..Observation::default() };
        for input in [
            Input::Status(cloning),
            Input::Observation(Box::new(copying)),
            Input::Status(Status::default()),
            Input::Observation(Box::new(failed)),
        ] {
            let _ = voter.handle(now, input);
        }
        assert_eq!(voter.report().position, Some(expected));
    }
}

#[test]
fn switchover_makes_its_target_the_primary() {
    let mut cluster = Cluster::of(3);
    for target in [2, 1, 0] {
        let (primary, _) = roles(&cluster);
        cluster.request(primary, Request::HandOver(id(target)));
        cluster.until(500, |cluster| cluster.nodes[primary].voter.is_done(&Request::HandOver(id(target))));
        cluster.run(2_000);
        assert!(cluster.is_healthy());
        assert_eq!(cluster.primary(), Some(target));
    }
}

#[test]
fn requests_that_would_stop_commits_are_refused() {
    let mut cluster = Cluster::of(3);
    let (primary, standbys) = roles(&cluster);
    let (dead, alive) = (id(standbys[0]), id(standbys[1]));
    cluster.kill(standbys[0]);
    cluster.run(2_000);
    let voter = &cluster.nodes[primary].voter;
    assert_eq!(voter.check(&Request::HandOver(dead)), Err(Refusal::UnfitSuccessor(dead)));
    assert_eq!(voter.check(&Request::Remove(alive)), Err(Refusal::NoMajority { up: 1, remaining: 2 }));
    assert_eq!(voter.check(&Request::Remove(id(primary))), Err(Refusal::RemovesPrimary));
    assert_eq!(cluster.nodes[standbys[1]].voter.check(&Request::Remove(dead)), Err(Refusal::NotPrimary));
    assert_eq!(Cluster::of(1).nodes[0].voter.check(&Request::Leave), Err(Refusal::OnlyVoter));
}

#[test]
fn lost_member_is_removed_from_every_list() {
    let mut cluster = Cluster::of(3);
    let (primary, standbys) = roles(&cluster);
    let removal = Request::Remove(id(standbys[0]));
    cluster.kill(standbys[0]);
    cluster.request(primary, removal);
    cluster.until(2_000, |cluster| cluster.nodes[primary].voter.is_done(&removal));
    assert!(!lists(&cluster, primary, standbys[0]) && !lists(&cluster, standbys[1], standbys[0]));
}

#[test]
fn standbys_leave_until_the_primary_is_alone() {
    let mut cluster = Cluster::of(3);
    let (primary, standbys) = roles(&cluster);
    for leaver in standbys {
        cluster.request(leaver, Request::Leave);
        assert_eq!(phase(&cluster, leaver), DatabasePhase::Leaving);
        cluster.until(2_000, |cluster| phase(cluster, leaver) == DatabasePhase::Left);
        assert!(!lists(&cluster, primary, leaver));
        cluster.kill(leaver);
    }
    cluster.run(10_000);
    assert_eq!(cluster.nodes[primary].voter.report().available, Some(true));
}

#[test]
fn survivor_of_a_lost_majority_reports_its_position_and_the_outage() {
    for keeps_primary in [true, false] {
        let mut cluster = Cluster::of(3);
        let (primary, standbys) = roles(&cluster);
        let survivor = if keeps_primary { primary } else { standbys[0] };
        let term = cluster.term();
        assert_eq!(cluster.nodes[survivor].voter.report().position, None);
        for lost in (0..3).filter(|index| *index != survivor) {
            cluster.kill(lost);
        }
        cluster.run(20_000);
        let report = cluster.nodes[survivor].voter.report();
        assert_eq!(report.available, None);
        assert_eq!(report.position.map(|position| position >> 48), Some(u64::from(term)));
        assert_eq!(report.health.map(|health| health.level), Some(HealthLevel::Unavailable));
        assert_eq!(cluster.term(), term);
    }
}

#[test]
fn member_of_another_lineage_is_ignored() {
    let mut cluster = Cluster::of(1);
    cluster.add(Memory::founder(id(1), Term(40)), gate::Memory::founder(Term(40)), Some(Lineage(8)));
    cluster.run(5_000);
    let terms: Vec<Term> = cluster.nodes.iter().map(|node| node.voter.memory().promised).collect();
    assert_eq!(terms, [Term(2), Term(41)]);
    assert_eq!(cluster.nodes[0].voter.address_of(id(1)), None);
}

#[test]
fn growing_from_one_voter_keeps_the_term() {
    assert_eq!(Cluster::of(3).term(), Cluster::of(1).term());
}

#[test]
fn members_are_named_by_pod_then_host_then_id() {
    let mut cluster = Cluster::of(3);
    cluster.nodes[0].voter.address.pod = Some("orders-0".to_owned());
    cluster.nodes[0].voter.address.host = "10.0.0.1".to_owned();
    cluster.nodes[1].voter.address.host = "10.0.0.2".to_owned();
    cluster.run(1_000);
    let voter = &cluster.nodes[2].voter;
    assert_eq!(voter.name_of(id(0)), "orders-0");
    assert_eq!(voter.name_of(id(1)), "10.0.0.2");
    assert_eq!(voter.name_of(id(9)), identity(id(9)).to_string());
}

#[test]
fn election_is_due_while_a_returning_majority_replays() {
    let mut cluster = Cluster::of(3);
    assert!(cluster.nodes.iter().all(|node| !node.voter.is_election_due()));
    cluster.kill(0);
    cluster.kill(1);
    cluster.run(10_000);
    assert!(!cluster.nodes[2].voter.is_election_due());

    cluster.nodes[1].replays_until = cluster.now + 5_000;
    cluster.start(1);
    cluster.run(1_000);
    assert!(cluster.nodes[2].voter.is_election_due());
    cluster.until(30_000, |cluster| cluster.primary().is_some());
    assert!(!cluster.nodes[2].voter.is_election_due());
}

#[test]
fn standby_with_clients_stays_in_the_read_service_for_a_while_without_a_primary() {
    let cluster = Cluster::of(3);
    let mut voter = cluster.nodes[roles(&cluster).1[0]].voter.clone();
    let mut seen = voter.observation().expect("an observation").clone();
    let course = [
        (0, Receiver::Streaming, true, false),
        (1_000, Receiver::Refused, true, true),
        (2_000, Receiver::Refused, false, false),
        (5_000, Receiver::Refused, true, true),
        (5_100, Receiver::Refused, true, false),
    ];
    for (millis, receiver, keeps_clients, expected) in course {
        seen.receiver = receiver;
        seen.keeps_clients = keeps_clients;
        let _ = voter.handle(Timestamp::from_millis(cluster.now + millis), Input::Observation(Box::new(seen.clone())));
        assert_eq!(voter.report().keeps_readers, expected, "after {millis} ms");
    }
}
