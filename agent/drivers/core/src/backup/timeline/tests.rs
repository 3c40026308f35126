use super::restore::{Doubt, Wanted};
use super::*;
use crate::backup::log::{Base, Point};
use protocol::standby::SiteRole::{Demoted, Primary, Standby};
use protocol::standby::{Promotion, PromotionGoal, SiteRole};

/// A site whose log has the history `old` until its promotion.
#[derive(Default)]
struct East {
    site: Site,
    timeline: Timeline,
    lifted: Option<(u64, u64)>,
    replaced: Option<u64>,
}

impl East {
    fn handed_over(now: u64) -> Self {
        let mut east = Self::default();
        east.site.successor = Some("west.2".to_owned());
        east.publish(Demoted, now);
        east.site.successor = None;
        east
    }

    fn change(&mut self, role: SiteRole, now: u64) {
        self.site.serial += 1;
        if role == Standby {
            self.site.source = Some("orders/west".to_owned());
        }
        if role == Primary && self.site.role == Standby {
            self.site.completed = Some(self.site.serial);
            self.site.serial += 1;
        }
        if role == Primary {
            self.lifted = Some((self.site.serial, now));
        }
        self.site.role = role;
    }

    fn publish(&mut self, role: SiteRole, now: u64) {
        self.change(role, now);
        let history = if self.site.completed.is_some() { "new" } else { "old" };
        let Self { site, lifted, replaced, .. } = self;
        let seen = Observation { site, holds: site.is_fenced(), history, lifted: *lifted, replaced: *replaced, now };
        self.timeline.record(seen);
        let once = self.timeline.clone();
        self.timeline.record(Observation { now: now + 1, ..seen });
        assert_eq!(self.timeline, once);
    }

    fn judge(&self, history: &str, taken: u64, wanted: Wanted) -> Result<Option<Doubt>, String> {
        let base = Base::new(history.to_owned(), Point::new(1, 0, taken));
        self.timeline.judge("b", &base, wanted).map_err(|refusal| refusal.to_string())
    }
}

#[test]
fn time_at_the_other_site_is_refused_after_a_move_back() {
    let mut east = East::handed_over(100);
    east.publish(Standby, 150);
    east.publish(Primary, 200);
    assert_eq!(east.judge("old", 10, Wanted::Time(100)), Ok(None));
    assert!(east.judge("old", 10, Wanted::Time(101)).unwrap_err().contains("cluster orders/west"));
    assert!(east.judge("old", 10, Wanted::Latest(None)).is_err());
    assert_eq!(east.judge("new", 199, Wanted::Latest(Some(300))), Ok(None));
    assert_eq!(east.timeline.data_time("old", 190), 100);
    assert_eq!(east.timeline.promoted_from("orders/west"), Some(200));
}

#[test]
fn backup_of_a_demoted_site_is_restored_only_by_name() {
    let east = East::handed_over(100);
    assert!(east.judge("old", 120, Wanted::Latest(Some(130))).unwrap_err().contains("backup b without a time"));
    assert!(matches!(east.judge("old", 120, Wanted::Backup), Ok(Some(Doubt::Fenced { since: 100, .. }))));
}

#[test]
fn undone_fence_ends_no_range() {
    let mut east = East::handed_over(100);
    east.publish(Primary, 200);
    assert_eq!(east.judge("old", 10, Wanted::Latest(Some(200))), Ok(None));
    assert!(matches!(east.judge("old", 10, Wanted::Time(150)), Ok(Some(Doubt::Fenced { .. }))));
}

#[test]
fn undo_during_an_outage_of_the_destination_is_recorded_later() {
    let mut east = East::handed_over(100);
    east.change(Primary, 200);
    east.publish(Demoted, 300);
    assert_eq!(east.timeline.data_time("old", 400), 300);
}

#[test]
fn returned_site_learns_when_it_was_replaced() {
    let mut east = East::default();
    east.publish(Demoted, 100);
    assert_eq!(east.judge("old", 10, Wanted::Time(70)), Ok(Some(Doubt::Demoted(100))));
    east.replaced = Some(50);
    east.publish(Standby, 150);
    assert!(matches!(east.judge("old", 10, Wanted::Time(70)), Ok(Some(Doubt::Replaced { since: 50, .. }))));
    assert_eq!(east.judge("old", 10, Wanted::Time(50)), Ok(None));
}

#[test]
fn promotion_without_a_recorded_fence_leaves_the_past_in_doubt() {
    let mut east = East::default();
    east.change(Standby, 100);
    east.publish(Primary, 200);
    assert_eq!(east.judge("old", 10, Wanted::Time(150)), Ok(Some(Doubt::Unrecorded)));
    assert_eq!(east.judge("new", 199, Wanted::Time(200)), Ok(None));
}

#[test]
fn deposed_primary_with_an_older_site_changes_nothing() {
    let mut east = East::handed_over(100);
    east.publish(Standby, 150);
    let before = east.timeline.clone();
    east.site = Site::default();
    east.publish(Primary, 160);
    assert_eq!(east.timeline, before);
}

#[test]
fn open_site_that_sees_its_replacement_doubts_later_times() {
    let mut east = East::default();
    east.publish(Standby, 10);
    east.publish(Primary, 20);
    east.replaced = Some(50);
    for role in [Primary, Demoted] {
        east.publish(role, 100);
        assert!(matches!(east.judge("new", 30, Wanted::Time(70)), Ok(Some(Doubt::Replaced { since: 50, .. }))));
    }
    assert_eq!(east.timeline.data_time("new", 90), 50);
}

#[test]
fn promotion_that_began_before_the_first_notice_is_no_undo() {
    let mut east = East::default();
    east.site.serial = 3;
    east.site.promotion = Some(Promotion { serial: 2, goal: PromotionGoal::HandOver, attempts: 1, archived: None });
    east.publish(SiteRole::Promoting, 100);
    east.site.completed = Some(2);
    east.publish(Primary, 200);
    assert_eq!(east.timeline.promoted(), Some(200));
}
