//! The datacenter report in gossip. It has keys of its own, so that it takes no room from the rest of the admin report.

use super::budget::{halve, put_shortened};
use super::{ReportError, parse};
use crate::datacenter::{DatacenterReport, MOST_DATACENTERS, NodeCounts, OtherDatacenter};
use crate::keys;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Another datacenter: its name, whether it is listed, and its nodes that are up, down, joining, leaving and moving.
#[derive(Serialize, Deserialize)]
struct Row(String, bool, [u32; 5]);

impl Row {
    fn new(other: OtherDatacenter) -> Self {
        let nodes = other.nodes;
        Self(other.name, other.listed, [nodes.up, nodes.down, nodes.joining, nodes.leaving, nodes.moving])
    }

    fn read(self) -> OtherDatacenter {
        let [up, down, joining, leaving, moving] = self.2;
        OtherDatacenter::new(self.0, self.1, NodeCounts { up, down, joining, leaving, moving })
    }
}

/// The first key counts every other datacenter as omitted. A reader that lacks rows then knows that it does.
pub(super) fn put(values: &mut BTreeMap<String, String>, mut report: DatacenterReport) -> Result<(), ReportError> {
    let others = std::mem::take(&mut report.others);
    report.omitted = report.omitted.saturating_add(count(&others));
    let rows: Vec<Row> = others.into_iter().take(MOST_DATACENTERS).map(Row::new).collect();
    put_shortened(values, keys::OTHER_DATACENTERS, rows, |rows| rows.pop().is_some())?;
    put_shortened(values, keys::DATACENTERS, report, shorten)
}

pub(super) fn read(values: &BTreeMap<String, String>) -> Result<Option<DatacenterReport>, ReportError> {
    let Some(text) = values.get(keys::DATACENTERS) else { return Ok(None) };
    let mut report: DatacenterReport = parse(keys::DATACENTERS, text)?;
    if let Some(text) = values.get(keys::OTHER_DATACENTERS) {
        let rows: Vec<Row> = parse(keys::OTHER_DATACENTERS, text)?;
        report.others = rows.into_iter().map(Row::read).collect();
        report.omitted = report.omitted.saturating_sub(count(&report.others));
    }
    Ok(Some(report))
}

fn count(others: &[OtherDatacenter]) -> u32 {
    u32::try_from(others.len()).unwrap_or(u32::MAX)
}

/// Halves the problem's message. Without that, only a name of hundreds of characters can make the report too long.
fn shorten(report: &mut DatacenterReport) -> bool {
    if report.problem.as_mut().is_some_and(|problem| halve(&mut problem.message)) {
        return true;
    }
    let rival = report.lock.iter_mut().flat_map(|lock| &mut lock.rival).map(|claim| &mut claim.datacenter);
    rival.chain([&mut report.own]).max_by_key(|name| name.len()).is_some_and(halve)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::datacenter::{Claim, ClaimId, KeyspaceSet, KeyspaceSummary, LockObstacle, LockReport, digest};

    fn largest(name_length: usize) -> DatacenterReport {
        let name = |index: usize| index.to_string().repeat(name_length);
        let nodes = NodeCounts { up: 9_999, down: 9_999, joining: 9_999, leaving: 9_999, moving: 9_999 };
        let id = ClaimId::new("cluster", u64::MAX);
        let set = KeyspaceSet { count: u32::MAX, digest: digest([]) };
        DatacenterReport {
            own: name(9),
            others: (0..MOST_DATACENTERS).map(|index| OtherDatacenter::new(name(index), false, nodes)).collect(),
            digest: digest([]),
            schema_agreed: Some(false),
            lock: Some(LockReport {
                own: vec![id.clone(), id.clone()],
                held: true,
                rival: Some(Claim::new(id, name(0))),
                obstacle: Some(LockObstacle::MixedVersions),
            }),
            keyspaces: Some(KeyspaceSummary {
                missing: set.clone(),
                unbuilt: set.clone(),
                dependent: set,
                partial_sources: 255,
                only_here: 9_999,
                placement: digest([]),
            }),
            ..DatacenterReport::default()
        }
    }

    fn values_of(report: DatacenterReport) -> BTreeMap<String, String> {
        let mut values = BTreeMap::new();
        put(&mut values, report).expect("fits");
        values
    }

    #[test]
    fn eight_datacenters_with_the_longest_names_read_back_whole() {
        assert_eq!(read(&values_of(largest(64))), Ok(Some(largest(64))));
    }

    #[test]
    fn datacenters_that_do_not_fit_are_counted() {
        let report = read(&values_of(largest(700))).expect("valid").expect("present");
        assert_eq!((report.others.len(), report.omitted), (1, 7));
    }

    #[test]
    fn rows_that_have_not_arrived_are_counted() {
        let mut values = values_of(largest(3));
        values.remove(keys::OTHER_DATACENTERS);
        assert!(read(&values).expect("valid").expect("present").has_others());
    }
}
