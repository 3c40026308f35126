//! A standby: its requests, and the member whose copy is promoted.

use crate::log_archive::{backed_up, has_condition, surveys, task};
use crate::voters::Cluster;
use crate::world::*;
use protocol::standby::{Change, CopyReport, PromotionGoal, REQUEST_KEY, Request, Site, SiteRole};

const PROMOTE: Change = Change::Promote(PromotionGoal::AtLeast(5));

fn copy(cluster: &mut Cluster, member: u32) -> &mut CopyReport {
    cluster.admin(member).standby.get_or_insert_default().copy.get_or_insert_default()
}

fn site(cluster: &mut Cluster) -> Site {
    cluster.settle();
    cluster.record().jobs.site.clone()
}

/// Returns the annotation's value.
fn request(cluster: &mut Cluster, change: Change) -> String {
    let request = Request { cluster: cluster.record().cluster.to_string(), serial: site(cluster).serial, change };
    let text = serde_json::json!(request).to_string();
    cluster.world.set.requests.insert(REQUEST_KEY.to_owned(), text.clone());
    cluster.settle();
    text
}

/// Member 1 has the newest copy, and member 2 the next.
fn configured() -> Cluster {
    let mut cluster = backed_up(&[0, 1, 2]);
    for (member, applied) in [(0, 5), (1, 9), (2, 7)] {
        *copy(&mut cluster, member) =
            CopyReport { source: Some("east/1".to_owned()), applied: Some(applied), ..CopyReport::default() };
    }
    cluster
}

fn standby() -> Cluster {
    let mut cluster = configured();
    request(&mut cluster, Change::Follow);
    cluster
}

#[test]
fn existing_cluster_follows_only_after_an_approval_and_then_takes_no_backup() {
    let mut cluster = configured();
    assert!(has_condition(&mut cluster, "StandbyBlocked") && !site(&mut cluster).is_fenced());
    request(&mut cluster, Change::Follow);
    assert_eq!(site(&mut cluster).source.as_deref(), Some("east/1"));
    surveys(&mut cluster, true);
    assert_eq!(task(&mut cluster), None);
}

#[test]
fn request_that_is_written_again_does_not_run_again() {
    let mut cluster = standby();
    let promote = request(&mut cluster, PROMOTE);
    assert_eq!(site(&mut cluster).role, SiteRole::Promoting);
    request(&mut cluster, Change::Abort);
    cluster.world.set.requests.insert(REQUEST_KEY.to_owned(), promote);
    assert_eq!((site(&mut cluster).role, task(&mut cluster)), (SiteRole::Standby, None));
}

#[test]
fn next_newest_copy_takes_over_from_a_lost_one() {
    let mut cluster = standby();
    request(&mut cluster, PROMOTE);
    assert!(task(&mut cluster).unwrap().members.keys().eq([&name(1)]));
    *copy(&mut cluster, 1) = CopyReport { staging: Some((0, 1)), ..CopyReport::default() };
    assert!(task(&mut cluster).unwrap().members.keys().eq([&name(2)]));
}

#[test]
fn lost_cluster_state_keeps_the_fence_but_no_approval() {
    let mut cluster = standby();
    request(&mut cluster, PROMOTE);
    let mut rebuilt = configured();
    rebuilt.admin(2).standby.as_mut().unwrap().site = site(&mut cluster);
    assert_eq!((site(&mut rebuilt).role, task(&mut rebuilt)), (SiteRole::Standby, None));
}

#[test]
fn source_with_a_member_that_cannot_fence_is_not_demoted() {
    let mut cluster = configured();
    cluster.admin(2).standby = None;
    request(&mut cluster, Change::Demote(None));
    assert!(!site(&mut cluster).is_fenced());
    assert!(cluster.record().jobs.site_setback.as_ref().unwrap().contains("has no log archive"));
}

#[test]
fn newest_copy_is_promoted_although_only_it_has_noticed_the_lost_bucket() {
    let mut cluster = standby();
    copy(&mut cluster, 1).problem = Some("cannot list the bucket".to_owned());
    request(&mut cluster, PROMOTE);
    assert!(task(&mut cluster).unwrap().members.keys().eq([&name(1)]));
}
