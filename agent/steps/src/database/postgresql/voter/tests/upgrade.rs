//! Major upgrades of whole clusters.

use super::cluster::{Cluster, Node, id};
use super::{lists, phase, roles};
use crate::database::postgresql::upgrade::Stage;
use crate::database::postgresql::voter::{Input, Request};
use policies::database::postgresql::UPGRADE_FAILED;
use protocol::admin::Goal;
use protocol::database::DatabasePhase;

const FIRST: &str = "upgrade-to-18-attempt-1";
const SECOND: &str = "upgrade-to-18-attempt-2";

fn with_new_image(size: usize) -> Cluster {
    let mut cluster = Cluster::of(size);
    for node in &mut cluster.nodes {
        node.image = 18;
    }
    cluster.until(1_000, |cluster| all_report(cluster, FIRST));
    cluster
}

fn all_report(cluster: &Cluster, name: &str) -> bool {
    cluster.nodes.iter().all(|node| node.voter.report().maintenance.iter().any(|due| due.name == name))
}

fn majors(cluster: &Cluster) -> Vec<u32> {
    cluster.nodes.iter().map(|node| node.major).collect()
}

/// Returns the primary.
fn begin(cluster: &mut Cluster, name: &str) -> usize {
    let (primary, _) = roles(cluster);
    cluster.tell(primary, Input::Maintain(name.to_owned()));
    cluster.until(100, |cluster| cluster.nodes[primary].record.stage() == Stage::Converting);
    primary
}

/// Runs until all members vote again. No client may be admitted to an only voter meanwhile.
#[track_caller]
fn finish(cluster: &mut Cluster) {
    let size = cluster.nodes.len();
    for _ in 0..3_000 {
        cluster.run(10);
        if let Some(primary) = cluster.primary() {
            let node = &cluster.nodes[primary];
            assert!(node.record.holds_clients() || node.copies() >= size.min(2));
        }
        // The coordinator does this if another member has become the primary.
        for index in 0..size {
            if cluster.nodes[index].voter.report().due == [Goal::Admit] {
                cluster.request(index, Request::Admit);
            }
        }
        let is_back = |node: &Node| node.record.stage() == Stage::Over && node.voter.members().len() == size;
        if cluster.is_healthy() && cluster.nodes.iter().all(is_back) {
            return;
        }
    }
    panic!("the upgrade does not end");
}

#[test]
fn every_size_is_upgraded_and_nothing_stays_due() {
    for size in [1, 2, 3, 5] {
        let mut cluster = with_new_image(size);
        begin(&mut cluster, FIRST);
        finish(&mut cluster);
        assert_eq!(majors(&cluster), vec![18; size]);
        assert!(cluster.nodes.iter().all(|node| node.voter.report().maintenance.is_empty()));
    }
}

#[test]
fn members_look_ordinary_while_they_lose_their_votes() {
    let mut cluster = with_new_image(3);
    let primary = begin(&mut cluster, FIRST);
    cluster.until(5_000, |cluster| {
        for index in 0..3 {
            assert_eq!(phase(cluster, index), DatabasePhase::Serving);
            assert!((0..3).all(|member| lists(cluster, index, member)));
        }
        cluster.nodes[primary].voter.members().len() == 1
    });
}

#[test]
fn restart_of_the_pilot_at_any_moment_is_resumed() {
    for millis in (0..600).step_by(20) {
        let mut cluster = with_new_image(3);
        let primary = begin(&mut cluster, FIRST);
        cluster.run(millis);
        cluster.restart_pilot(primary);
        finish(&mut cluster);
        assert_eq!(majors(&cluster), [18; 3], "after {millis} ms");
    }
}

#[test]
fn failed_conversion_is_repeated_only_under_a_new_name() {
    let mut cluster = with_new_image(3);
    let (primary, _) = roles(&cluster);
    cluster.nodes[primary].conversion_fails = true;
    begin(&mut cluster, FIRST);
    finish(&mut cluster);
    cluster.until(2_000, |cluster| all_report(cluster, SECOND));
    assert!(cluster.nodes[primary].voter.report().conditions.contains_key(UPGRADE_FAILED));

    cluster.nodes[primary].conversion_fails = false;
    cluster.tell(primary, Input::Maintain(FIRST.to_owned()));
    cluster.run(2_000);
    assert_eq!(majors(&cluster), [17; 3]);
    begin(&mut cluster, SECOND);
    finish(&mut cluster);
    assert_eq!(majors(&cluster), [18; 3]);
}

#[test]
fn deposed_primary_gives_the_attempt_up() {
    let mut cluster = with_new_image(3);
    let old = begin(&mut cluster, FIRST);
    cluster.kill(old);
    cluster.until(10_000, |cluster| cluster.primary().is_some());
    cluster.start(old);
    cluster.until(10_000, |cluster| all_report(cluster, SECOND));
    assert_eq!(majors(&cluster), [17; 3]);
    assert!(!cluster.nodes[old].record.holds_clients());
}

#[test]
fn removed_member_stays_off_the_roster_after_a_restart_of_the_pilot() {
    let mut cluster = with_new_image(5);
    let (_, standbys) = roles(&cluster);
    let primary = begin(&mut cluster, FIRST);
    cluster.until(10_000, |cluster| cluster.nodes[primary].major == 18);
    let (removed, absent) = (standbys[0], standbys[1]);
    cluster.kill(removed);
    cluster.kill(absent);
    cluster.until(30_000, |cluster| cluster.nodes[primary].voter.members().len() == 3);
    cluster.run(2_000);
    cluster.request(primary, Request::Remove(id(removed)));
    cluster.run(1_000);
    cluster.restart_pilot(primary);
    cluster.run(2_000);
    assert!(!lists(&cluster, primary, removed));
    assert!(lists(&cluster, primary, absent));
}

#[test]
fn only_voter_resumes_after_its_pod_is_killed() {
    let mut cluster = with_new_image(3);
    let primary = begin(&mut cluster, FIRST);
    cluster.until(5_000, |cluster| cluster.nodes[primary].voter.members().len() == 1);
    cluster.kill(primary);
    cluster.run(10_000);
    assert_eq!(cluster.primary(), None);
    cluster.start(primary);
    finish(&mut cluster);
    assert_eq!(majors(&cluster), [18; 3]);
}
