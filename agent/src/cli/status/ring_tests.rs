//! `pilot status` of a cluster that shares its ring with other datacenters.

use crate::cli::cluster::fetch;
use crate::cli::output::paint::Paint;
use crate::cli::status;
use crate::http::sample::healthy;
use crate::http::sample_ring::{reports, state};
use protocol::admin::AdminReports;
use protocol::datacenter::NodeCounts;
use protocol::rebuild::RebuildStage;
use std::sync::Arc;

fn screen(admin: &AdminReports) -> String {
    status::render(&fetch::read(&state(admin)).unwrap(), None, Paint::Plain, false)
}

#[test]
fn other_datacenter_adds_its_lines_and_changes_no_other() {
    let mut nodes = NodeCounts::new(4, 1);
    nodes.leaving = 1;
    let added = "\
ring name    Shop
datacenter   dc2
also in ring dc1: 4 of 5 nodes up, 1 leaving
ring lock    claimed by dc1
";
    let screen = screen(&reports(nodes));
    assert!(screen.contains(added), "{screen}");
    assert_eq!(screen.replace(added, ""), status::render(&healthy().into(), None, Paint::Plain, false));
}

#[test]
fn members_that_await_the_rebuild_are_not_counted_as_ready() {
    let mut admin = reports(NodeCounts::new(3, 0));
    for report in admin.values_mut() {
        Arc::make_mut(report).rebuild = Some(RebuildStage::Awaited);
    }
    let screen = screen(&admin);
    assert!(screen.starts_with("orders is working: 0 of 3 members ready\n"), "{screen}");
    assert_eq!(screen.matches("not ready until the rebuild has finished").count(), 3, "{screen}");
}
