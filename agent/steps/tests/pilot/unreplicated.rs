//! What a member gossips of the tables that its database does not replicate.

use crate::story::*;
use protocol::admin::{AdminReport, MemberRole};
use protocol::database::{DatabasePhase, DatabaseState};
use protocol::epoch::Epoch;
use protocol::report::Role;
use protocol::unreplicated::TableScan;
use steps::event::Event;

/// The report of a secondary with this scan, beside a coordinator of this or another release.
fn report(scan: TableScan, is_same_release: bool) -> AdminReport {
    let mut story = Story::beside(member(), running());
    let coordinator = story.peer(1, |report| {
        report.mesh.role = Role::Coordinator { epoch: Epoch(5), degraded: None };
        if !is_same_release {
            report.about.version = "0.4.0".to_owned();
        }
    });
    story.sees_peers([coordinator]);
    let of_driver = AdminReport { role: Some(MemberRole::Secondary), unreplicated: scan, ..AdminReport::default() };
    let state = DatabaseState::bare(DatabasePhase::Serving);
    story.pilot.handle(at(story.now), Event::Database { state: Box::new(state), admin: Some(Box::new(of_driver)) });
    (*story.pilot.admin_reports(at(story.now))[&name(0)]).clone()
}

fn carts() -> TableScan {
    TableScan::Found(vec!["shop.public.carts".to_owned()])
}

#[test]
fn only_the_bounded_list_leaves_the_member() {
    let report = report(carts(), true);
    assert_eq!(report.tables_at_risk.unwrap().to_string(), "shop.public.carts");
    assert_eq!(report.unreplicated, TableScan::NotApplicable);
    assert_eq!(report.unfit_successor, None);
}

#[test]
fn older_coordinator_gets_no_successor_while_rows_may_be_lost() {
    assert!(report(carts(), false).unfit_successor.unwrap().contains("shop.public.carts"));
    assert!(report(TableScan::Pending, false).unfit_successor.is_some());
    assert_eq!(report(TableScan::Found(Vec::new()), false).unfit_successor, None);
    assert_eq!(report(TableScan::NotApplicable, false).unfit_successor, None);
}
