//! What the servers say that they survive, and what a restore says when none is left.

use crate::log_archive::{backed_up, has_condition, task};
use crate::protection::request;
use crate::voters::Cluster;
use crate::world::*;
use protocol::backup::Step;
use protocol::database::DatabasePhase;
use protocol::tolerance::{Electorate, Tolerance, Underreplicated, WeakSetting};

const TOO_FEW_VOTERS: &str = "TooFewVoters";
const TOO_FEW_REPLICAS: &str = "TooFewReplicas";
const DURABILITY_REDUCED: &str = "DurabilityReduced";

fn answers(cluster: &mut Cluster, member: u32, tolerance: Option<Tolerance>) {
    cluster.world.health.entry(name(member)).or_default().tolerance = tolerance;
}

fn with_voters(voters: usize) -> Option<Tolerance> {
    let electorate = Electorate { members: 3, voters, candidates: voters, remedy: "give them a vote".to_owned() };
    Some(Tolerance { electorate: Some(electorate), ..Tolerance::default() })
}

fn without_flushes() -> Option<Tolerance> {
    Some(Tolerance::with_settings(vec![WeakSetting::new("flush", "turn it on")]))
}

#[test]
fn one_voter_of_three_is_a_condition_until_the_others_vote() {
    let mut cluster = backed_up(&[0, 1, 2]);
    assert!(!has_condition(&mut cluster, TOO_FEW_VOTERS));
    answers(&mut cluster, 0, with_voters(1));
    let message = cluster.condition(TOO_FEW_VOTERS).message;
    assert!(message.contains("no failover") && message.contains("give them a vote"), "{message}");
    answers(&mut cluster, 0, with_voters(3));
    assert!(!has_condition(&mut cluster, TOO_FEW_VOTERS));
}

#[test]
fn single_copy_is_a_condition_only_from_three_members() {
    let data = Underreplicated { name: "index logs".to_owned(), copies: 1, remedy: "add a replica".to_owned() };
    let single = Some(Tolerance { underreplicated: Some(data), ..Tolerance::default() });
    let mut small = backed_up(&[0]);
    answers(&mut small, 0, single.clone());
    assert!(!has_condition(&mut small, TOO_FEW_REPLICAS));

    let mut cluster = backed_up(&[0, 1, 2]);
    answers(&mut cluster, 1, single);
    let message = cluster.condition(TOO_FEW_REPLICAS).message;
    assert!(message.starts_with("index logs has a single copy") && message.contains("add a replica"), "{message}");
    answers(&mut cluster, 1, Some(Tolerance::default()));
    assert!(!has_condition(&mut cluster, TOO_FEW_REPLICAS));
}

#[test]
fn weak_setting_stays_a_condition_while_no_server_answers() {
    let mut cluster = backed_up(&[0, 1, 2]);
    answers(&mut cluster, 2, without_flushes());
    let message = cluster.condition(DURABILITY_REDUCED).message;
    assert!(message.starts_with("c-2 reports that `flush`") && message.contains("turn it on"), "{message}");
    answers(&mut cluster, 2, None);
    assert!(has_condition(&mut cluster, DURABILITY_REDUCED));
    answers(&mut cluster, 2, Some(Tolerance::default()));
    assert!(!has_condition(&mut cluster, DURABILITY_REDUCED));
}

#[test]
fn every_weak_setting_is_named_with_its_remedy() {
    let mut cluster = backed_up(&[0, 1, 2]);
    let settings = vec![WeakSetting::new("flush", "turn it on"), WeakSetting::new("sync", "set it to 1")];
    answers(&mut cluster, 2, Some(Tolerance::with_settings(settings)));
    let message = cluster.condition(DURABILITY_REDUCED).message;
    assert!(message.starts_with("c-2 reports that `flush` and `sync` are weakened"), "{message}");
    assert!(message.contains("For `flush`, turn it on. For `sync`, set it to 1."), "{message}");
}

#[test]
fn pilots_of_two_releases_leave_no_such_condition_behind() {
    let mut cluster = backed_up(&[0, 1, 2]);
    answers(&mut cluster, 0, without_flushes());
    assert!(has_condition(&mut cluster, DURABILITY_REDUCED));
    pilot(&mut cluster.world, 2).about.version = "0.4.0+rollback".to_owned();
    assert!(!has_condition(&mut cluster, DURABILITY_REDUCED));
}

#[test]
fn restore_without_a_serving_member_names_the_new_cluster() {
    let mut cluster = backed_up(&[0]);
    pilot(&mut cluster.world, 0).database.phase = DatabasePhase::Stopped;
    request(&mut cluster, r#""action": "replace", "backup": "first""#);
    cluster.settle();
    // The progress is written only now and then.
    cluster.world.clock = cluster.world.clock.map(|now| now + 60);
    let queued = task(&mut cluster).expect("a restore");
    assert_eq!(queued.step, Step::Queued);
    assert!(queued.progress.contains("new cluster with `restoreFrom`"), "{}", queued.progress);
}
