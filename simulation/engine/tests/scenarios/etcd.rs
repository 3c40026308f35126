//! Members of etcd: one configuration of voters, changed by calls that may be cut off anywhere.

use crate::support::{at_rest, pass, size, sound, until, world};
use engine::world::World;
use engine::world::consensus::{CutCall, MemberCallKind, Moment, What};
use engine::world::database::Kind;
use engine::world::front::Door;
use engine::world::oracle::Rule;
use engine::world::outcome::report;
use engine::world::planted::Planted;
use engine::world::run::{Options, minimise, run};
use engine::world::schedule::{Action, Whom};
use std::collections::{BTreeMap, BTreeSet};
use summary::sample;

fn etcd(options: Options) -> Options {
    Options { database: Kind::Etcd, ..options }
}

/// A cluster that has been founded long ago, at rest.
fn of(seed: u64, members: u32) -> World {
    let mut world = world(etcd(Options::large(seed, members)));
    at_rest(&mut world, 600_000);
    world
}

/// All members vote, each has a pod of its own, and they are those of the record.
#[track_caller]
fn all_vote(world: &World, members: usize) {
    let found = world.members_of_etcd();
    assert!(found.iter().all(|(_, _, votes)| *votes), "{found:?}");
    let pods: BTreeSet<&String> = found.iter().map(|(pod, _, _)| pod).collect();
    assert_eq!((found.len(), pods.len(), size(world)), (members, members, members), "{found:?}");
}

fn ids(world: &World) -> BTreeMap<String, String> {
    world.members_of_etcd().into_iter().map(|(pod, identity, _)| (pod, identity)).collect()
}

/// The next call of this kind takes effect, and its answer is lost.
fn lost_answer(kind: MemberCallKind) -> Action {
    Action::CutMemberCall(CutCall { kind, moment: Moment::Applied, what: What::Answer })
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn a_cluster_of_etcd_forms_grows_and_shrinks_and_takes_a_kept_claim_again_under_a_new_id() {
    let mut world = world(etcd(Options::calm(1, 3)));
    at_rest(&mut world, 400_000);
    all_vote(&world, 3);
    let mut seen: BTreeSet<String> = ids(&world).into_values().collect();
    for wanted in [5, 3, 4] {
        world.act(&Action::Scale(wanted));
        at_rest(&mut world, 600_000);
        all_vote(&world, wanted as usize);
        seen.extend(ids(&world).into_values());
    }
    assert_eq!(seen.len(), 6, "an id is never used again");
    assert_eq!(world.kubernetes().record().map_or(0, |r| r.retired.len()), 2);
    assert!(world.rows() > 100, "{} writes were acknowledged meanwhile", world.rows());
}

#[test]
fn a_changed_template_rolls_the_members_of_etcd_one_at_a_time() {
    let mut world = of(2, 3);
    let members = ids(&world);
    world.act(&Action::Template(1));
    at_rest(&mut world, 900_000);
    assert_eq!(world.kubernetes().outdated(), None);
    assert_eq!(ids(&world), members);
}

/// 3 -> 5 -> 3, and the next call of this kind is cut.
fn there_and_back_with(cut: CutCall) {
    let mut world = of(500, 3);
    let members = ids(&world);
    let cut_at = |world: &World| world.marks.count(&format!("{:?} is cut, {:?}", cut.kind, cut.moment));
    world.act(&Action::CutMemberCall(cut));
    for wanted in [5, 3] {
        world.act(&Action::Scale(wanted));
        at_rest(&mut world, 1_800_000);
        all_vote(&world, wanted as usize);
    }
    assert_eq!(cut_at(&world), 1, "{cut:?}");
    assert_eq!(ids(&world), members, "{cut:?}: those that were not asked to leave are who they were");
}

fn at_each_moment(kind: MemberCallKind) {
    for moment in sample(1, Moment::ALL) {
        for what in sample(1, What::all(60_000)) {
            there_and_back_with(CutCall { kind, moment, what });
        }
    }
}

#[test]
fn f50_whoever_adds_a_member_may_be_cut_off_at_any_moment_and_no_member_is_added_twice() {
    at_each_moment(MemberCallKind::Add);
}

#[test]
fn f50_whoever_promotes_a_learner_may_be_cut_off_at_any_moment_and_it_comes_to_vote() {
    at_each_moment(MemberCallKind::Promote);
}

#[test]
fn f50_whoever_removes_a_member_may_be_cut_off_at_any_moment_and_it_is_removed_once() {
    at_each_moment(MemberCallKind::Remove);
}

#[test]
fn f50_a_member_cut_off_during_its_own_removal_and_back_later_is_stopped_and_its_directory_put_aside() {
    for (moment, length) in sample(1, [(Moment::Unsent, 90_000), (Moment::Applied, 90_000), (Moment::Applied, 400_000)])
    {
        let mut world = of(501, 5);
        let before = ids(&world);
        let cut = CutCall { kind: MemberCallKind::Remove, moment, what: What::CutOff(length) };
        world.act(&Action::CutMemberCall(cut));
        world.act(&Action::Scale(4));
        at_rest(&mut world, 1_800_000);
        all_vote(&world, 4);
        assert!(!world.database_runs("db-4"), "the process of who was removed is stopped");
        world.act(&Action::Scale(5));
        at_rest(&mut world, 1_800_000);
        all_vote(&world, 5);
        assert_eq!(world.marks.count("old data is moved aside"), 1, "its directory is put aside");
        assert_ne!(ids(&world).get("db-4"), before.get("db-4"), "and it comes back as somebody else");
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f39_of_three_voters_two_lose_their_volumes_and_nothing_is_done_that_discards_data() {
    let mut world = of(502, 3);
    let (members, record) = (ids(&world), world.kubernetes().record().map(|r| r.members.clone()));
    world.act(&Action::LoseVolume(0));
    world.act(&Action::LoseVolume(1));
    world.act(&Action::KillAgent(Whom::Coordinator));
    pass(&mut world, 1_800_000);
    assert!(world.waits_for_a_person().is_some());
    let starts = world.database_starts();
    assert_eq!((starts.get("db-0"), starts.get("db-1")), (Some(&0), Some(&0)), "nothing is started empty");
    assert_eq!(ids(&world), members, "nobody is thrown out, and nobody else is added");
    assert_eq!(world.kubernetes().record().map(|r| r.members.clone()), record);
    assert_eq!(world.identities().get("db-2"), members.get("db-2"), "what is left of the data lies where it lay");
}

#[test]
fn lost_voter_is_replaced_without_approval_while_a_majority_remains() {
    let mut world = of(503, 3);
    let mut members = ids(&world);
    world.act(&Action::LoseVolume(1));
    at_rest(&mut world, 900_000);
    all_vote(&world, 3);
    let mut now = ids(&world);
    assert_ne!(now.remove("db-1"), members.remove("db-1"));
    assert_eq!(now, members);
}

#[test]
fn replacement_survives_a_lost_answer_to_each_of_its_calls() {
    for kind in sample(1, MemberCallKind::OF_ETCD) {
        let mut world = of(506, 3);
        world.act(&lost_answer(kind));
        world.act(&Action::LoseVolume(1));
        at_rest(&mut world, 900_000);
        all_vote(&world, 3);
        assert_eq!(world.marks.count(&format!("{kind:?} is cut, Applied")), 1, "{kind:?}");
        assert_eq!(ids(&world)["db-1"], "m1-db-1", "{kind:?}: only one member was added");
    }
}

#[test]
fn removed_member_exits_and_is_not_restarted() {
    let mut world = of(507, 5);
    // The member exits while its leave program still waits for the answer.
    world.act(&lost_answer(MemberCallKind::Remove));
    world.act(&Action::Scale(4));
    at_rest(&mut world, 900_000);
    all_vote(&world, 4);
    assert_eq!(world.marks.count("a removed member exits"), 1);
    assert_eq!(world.marks.count("a removed member is started again"), 0);
}

#[test]
fn learner_of_an_abandoned_join_is_removed() {
    let mut world = of(508, 3);
    let members = ids(&world);
    world.act(&lost_answer(MemberCallKind::Add));
    world.act(&Action::Scale(4));
    until(&mut world, 300_000, "the learner is added", |w| w.members_of_etcd().len() == 4);
    world.act(&Action::Scale(3));
    at_rest(&mut world, 900_000);
    assert_eq!(ids(&world), members);
    assert!(world.marks.count("maintenance remove-learner-m1-db-3") > 0);
}

#[test]
fn labels_are_not_retried_without_a_pause_while_pods_are_read_stale() {
    let mut world = world(etcd(Options::calm(1, 3)));
    until(&mut world, 60_000, "the cluster state is created", |w| w.kubernetes().record().is_some());
    world.act(&Action::StaleObjects(Whom::Coordinator, Door::Pods, 60_000));
    at_rest(&mut world, 900_000);
    all_vote(&world, 3);
}

#[test]
fn rollout_restarts_the_leader_last_after_a_hand_over() {
    let mut world = of(509, 3);
    let leader = world.leader_of_etcd().expect("a leader");
    let starts = world.database_starts();
    world.act(&Action::Template(1));
    until(&mut world, 900_000, "the leader changes", |w| w.leader_of_etcd().as_ref() != Some(&leader));
    assert_eq!(world.marks.count("the leader hands over"), 1);
    for (pod, now) in world.database_starts() {
        assert_eq!(now > starts[&pod], pod != leader, "{pod}");
    }
    at_rest(&mut world, 900_000);
    assert_eq!((world.marks.count("the leader hands over"), world.marks.count("the leader is evicted")), (1, 0));
}

#[test]
fn members_defragment_one_at_a_time_and_the_leader_last() {
    let mut world = of(510, 3);
    let done = |w: &World| w.marks.count("maintenance defragment");
    world.fragment_etcd();
    until(&mut world, 300_000, "the leader hands over", |w| w.marks.count("the leader hands over") == 1);
    assert_eq!(done(&world), 2);
    until(&mut world, 300_000, "the former leader defragments", |w| done(w) == 3);
    pass(&mut world, 60_000);
    at_rest(&mut world, 300_000);
    assert_eq!((done(&world), world.marks.count("the leader hands over")), (3, 1));
}

/// A cluster at rest whose user approves what it proposes.
fn with_user(seed: u64, members: u32) -> World {
    let mut world = world(etcd(Options { approves: true, ..Options::large(seed, members) }));
    at_rest(&mut world, 600_000);
    world
}

/// Waits until one recovery from this survivor has given every member a new ID.
#[track_caller]
fn recovers_from(world: &mut World, survivor: &str, before: &BTreeMap<String, String>) {
    at_rest(world, 1_800_000);
    all_vote(world, before.len());
    assert_eq!(world.marks.count(&format!("a recovery starts from {survivor}")), 1);
    assert_eq!(world.marks.count("the copy is installed"), 1);
    assert!(ids(world).values().all(|id| before.values().all(|old| old != id)), "{:?}", ids(world));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn two_wiped_members_wait_for_the_third_and_recover_from_it() {
    let mut world = with_user(511, 3);
    let members = ids(&world);
    world.act(&Action::LoseNode(2, 300_000));
    world.act(&Action::LoseVolume(0));
    world.act(&Action::LoseVolume(1));
    let acknowledged = world.rows();
    pass(&mut world, 280_000);
    let starts = world.database_starts();
    assert_eq!((starts.get("db-0"), starts.get("db-1")), (Some(&0), Some(&0)), "no member starts empty");
    assert_eq!(world.rows(), acknowledged);
    assert_eq!(world.kubernetes().record().map(|record| record.awaited().count()), Some(0));
    recovers_from(&mut world, "db-2", &members);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn recovery_starts_from_the_survivor_that_lags_least() {
    for (lagging, best) in [(3, "db-4"), (4, "db-3")] {
        let mut world = with_user(512, 5);
        let members = ids(&world);
        world.act(&Action::Cut(vec![lagging], 20_000));
        pass(&mut world, 15_000);
        for lost in 0..3 {
            world.act(&Action::LoseVolume(lost));
        }
        recovers_from(&mut world, best, &members);
        // A follower is at most one write behind the leader.
        assert!(world.marks.count("a recovery loses a write") <= 1);
    }
}

#[test]
fn recovery_loses_only_the_writes_that_its_survivor_missed() {
    let mut world = with_user(513, 3);
    let (members, before_cut) = (ids(&world), world.rows());
    world.act(&Action::Cut(vec![2], 20_000));
    pass(&mut world, 15_000);
    world.act(&Action::LoseVolume(0));
    world.act(&Action::LoseVolume(1));
    let missed = (world.rows() - before_cut) as u64;
    assert!(missed > 5, "{missed} writes were acknowledged without the survivor");
    recovers_from(&mut world, "db-2", &members);
    let lost = world.marks.count("a recovery loses a write");
    assert!((missed..=missed + 1).contains(&lost), "{lost} writes are lost, and {missed} were missed");
}

#[test]
fn recovery_finishes_although_the_mesh_lost_its_majority_too() {
    let mut world = with_user(514, 3);
    let members = ids(&world);
    world.act(&Action::LoseClaim(0));
    world.act(&Action::LoseClaim(1));
    recovers_from(&mut world, "db-2", &members);
}

/// Recovers from db-2 once for each step, with this fault right after that step.
fn recovery_with_fault_at_each_step(fault: &Action) {
    type Reached = fn(&World) -> bool;
    let steps: [(&str, Reached); 8] = [
        ("it is proposed", |w| w.kubernetes().record().is_some_and(|record| record.awaited().count() > 0)),
        ("it is approved", |w| w.marks.count("a person approves a replacement") > 0),
        ("the survivor copies its data", |w| w.marks.count("a survivor copies its data") > 0),
        ("all members are retired", |w| w.marks.count("a recovery starts from db-2") > 0),
        ("the survivor has stopped", |w| !w.database_runs("db-2")),
        ("its data is moved aside", |w| w.marks.count("old data is moved aside") > 0),
        ("it serves the copy", |w| w.leader_of_etcd().is_some()),
        ("it is recorded", |w| size(w) == 1),
    ];
    let mut world = with_user(515, 3);
    let members = ids(&world);
    world.act(&Action::LoseVolume(0));
    world.act(&Action::LoseVolume(1));
    for (step, reached) in steps {
        until(&mut world, 300_000, step, reached);
        println!("{fault} after {step}");
        let mut interrupted = world.clone();
        interrupted.act(fault);
        recovers_from(&mut interrupted, "db-2", &members);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn recovery_survives_a_killed_coordinator_at_each_step() {
    recovery_with_fault_at_each_step(&Action::KillAgent(Whom::Coordinator));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn recovery_survives_the_survivors_killed_pilot_at_each_step() {
    recovery_with_fault_at_each_step(&Action::KillAgent(Whom::Ordinal(2)));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn recovery_survives_the_survivors_deleted_pod_at_each_step() {
    recovery_with_fault_at_each_step(&Action::DeletePod(2));
}

#[test]
fn while_two_of_five_are_lost_a_third_that_is_to_leave_is_not_removed() {
    let options = Options::etcd_halved(504);
    let mut world = world(Options { schedule: Vec::new(), ..options });
    at_rest(&mut world, 600_000);
    world.act(&Action::Scale(4));
    until(&mut world, 300_000, "it leaves", |w| w.leaves("db-4"));
    world.act(&Action::Cut(vec![4], 30_000));
    world.act(&Action::LoseNode(0, 120_000));
    world.act(&Action::LoseNode(1, 120_000));
    pass(&mut world, 110_000);
    assert_eq!(world.members_of_etcd().len(), 5);
    at_rest(&mut world, 1_800_000);
    all_vote(&world, 4);
}

#[test]
fn a_voter_that_no_record_knows_yet_may_start_again_also_where_it_is_what_the_quorum_lacks() {
    let mut world = of(505, 1);
    let cut = CutCall { kind: MemberCallKind::Promote, moment: Moment::Answered, what: What::Deletion };
    world.act(&Action::CutMemberCall(cut));
    world.act(&Action::Scale(2));
    until(&mut world, 300_000, "it is promoted", |w| w.marks.count("Promote is cut, Answered") == 1);
    // Nobody can write down that it is a member, and of two voters none runs.
    world.act(&Action::ApiOutage(90_000));
    world.act(&Action::DeletePod(0));
    pass(&mut world, 90_000);
    at_rest(&mut world, 900_000);
    all_vote(&world, 2);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn a_swarm_of_faults_on_etcd_breaks_no_rule() {
    for seed in 1_000..1_020 {
        let options = Options::etcd(seed);
        let outcome = run(options.clone());
        if outcome.verdict.is_some() {
            let (smaller, outcome) = minimise(&options, 10);
            panic!("{}", report(&smaller, &outcome, 60));
        }
    }
}

/// Seeds that once showed a bug on etcd, with what was wrong then.
const MENDED: [(u64, &str); 4] = [
    (
        1_795_786_039_000_090,
        "of several tries to take the Lease that nobody had answered the first had landed, and its time was counted from the last",
    ),
    (
        3_617_824_471,
        "one of two left, its database ended by itself and its pod with it, before the other had recorded the leave",
    ),
    (3_656_970_752, "a joiner whose pod was ending got a vote, and half of the voters had no pod"),
    (
        1_795_848_150_001_216,
        "one that had left under a raised size, and whose database ended by itself, waited in its pod for a word",
    ),
];

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn seeds_that_once_showed_a_bug_on_etcd_show_none() {
    for (seed, bug) in sample(1, MENDED) {
        let options = Options::etcd(seed);
        let outcome = run(options.clone());
        assert!(outcome.verdict.is_none(), "{bug}\n{}", report(&options, &outcome, 60));
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn the_same_seed_gives_the_same_run_on_etcd() {
    let hash = |seed| run(Options::etcd(seed)).hash;
    assert_eq!(hash(7), hash(7));
    sound(&World::new(Options::etcd(7)));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn each_bug_that_is_planted_for_etcd_is_found_by_the_rule_that_it_breaks() {
    let bugs = [
        (Planted::RemovesUnasked, Rule::VoterQuorum),
        (Planted::AddsVoters, Rule::LearnerFirst),
        (Planted::AdoptsStarted, Rule::MemberIdentity),
        (Planted::BeginsNewAgain, Rule::NewOnce),
        (Planted::NoSync, Rule::Register),
        (Planted::ForcesNew, Rule::DataStays),
    ];
    for (bug, rule) in bugs {
        let breaks = |seed: u64| run(bug.options(seed)).verdict.map(|(broken, _)| broken);
        let found = (0..30).find(|seed| breaks(*seed) == Some(rule));
        println!("{bug:?}: {found:?}, {rule}");
        assert!(found.is_some(), "{bug:?} was not found as {rule} in 30 seeds");
    }
}
