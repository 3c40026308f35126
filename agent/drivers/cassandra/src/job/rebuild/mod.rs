//! The rebuild of this member from another datacenter, one keyspace at a time, and which keyspaces need one.
//!
//! The system keyspaces are left out, because a member copies them as soon as it has joined.

mod ledger;
mod resume;
pub(crate) mod state;
mod stream;

use super::error::JobError;
use crate::{Cassandra, volume};
use driver_core::{StartContext, StartKind};
use ledger::{Ledger, Placement};
use protocol::database::VolumeState;
use protocol::datacenter::{DatacenterReport, KeyspaceSet, MOST_DATACENTERS, RingDetails};
use protocol::job::{Job, Piece};
use protocol::rebuild::{RebuildStage, Target};
use state::{placements, target};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

pub(super) use stream::run;

impl Cassandra {
    /// Starts a new ledger for new data. The first member of a datacenter that joins a ring is the first to await the rebuild.
    pub(crate) async fn prepare_rebuild(&self, context: &StartContext) -> Result<(), JobError> {
        let stage = match context.kind {
            // A join that goes on keeps what it has learned.
            StartKind::Join if volume::look(&self.settings.volume, None) != VolumeState::Empty => return Ok(()),
            StartKind::Found if !self.ring_settings().seeds.is_empty() => Some(RebuildStage::Awaited),
            StartKind::Found | StartKind::Join => None,
            StartKind::Return | StartKind::Adopt => return Ok(()),
        };
        *self.rebuilds.ledger() = Ledger::new(stage);
        self.rebuilds.save().await
    }

    /// Brings the ledger up to date after a probe.
    pub(crate) async fn follow_rebuilds(&self) {
        match self.view() {
            Some(view) if view.has_others() => self.rebuilds.ledger().observe(&placements(&view.keyspaces, &view.own)),
            Some(_) => self.rebuilds.ledger().forget_absent(),
            None => {}
        }
        let result = self.rebuilds.save().await;
        let was_failing = self.rebuilds.is_failing.swap(result.is_err(), Ordering::Relaxed);
        if let Err(error) = result
            && !was_failing
        {
            tracing::warn!("{error}");
        }
    }

    fn unbuilt(&self) -> Vec<Placement> {
        // Without another datacenter there is nothing left to copy.
        let Some(view) = self.view().filter(|view| view.has_others()) else { return Vec::new() };
        let ledger = self.rebuilds.ledger();
        placements(&view.keyspaces, &view.own).into_iter().filter(|placement| ledger.is_unbuilt(placement)).collect()
    }

    /// Adds the keyspaces that need a rebuild to the report.
    pub(crate) fn report_unbuilt(&self, report: &mut DatacenterReport) {
        let Some(summary) = &mut report.keyspaces else { return };
        let unbuilt = self.unbuilt();
        summary.unbuilt = KeyspaceSet::of(unbuilt.iter().map(|placement| placement.keyspace.as_str()));
        for (index, other) in report.others.iter().take(MOST_DATACENTERS).enumerate() {
            if unbuilt.iter().any(|placement| !placement.elsewhere.contains(&other.name)) {
                summary.partial_sources |= 1 << index;
            }
        }
    }

    /// Marks them in the details.
    pub(crate) fn mark_unbuilt(&self, details: &mut RingDetails) {
        let unbuilt: BTreeSet<String> = self.unbuilt().into_iter().map(|placement| placement.keyspace).collect();
        for keyspace in details.keyspaces.iter_mut().flatten() {
            keyspace.unbuilt = unbuilt.contains(&keyspace.name);
        }
    }
}

pub(super) fn plan(cassandra: &Cassandra, job: &Job) -> Result<Vec<Piece>, JobError> {
    let view = cassandra.view().ok_or(JobError::NoView)?;
    pieces(&placements(&view.keyspaces, &view.own), &target(job)?, &cassandra.rebuilds.ledger())
}

fn pieces(placements: &[Placement], target: &Target, ledger: &Ledger) -> Result<Vec<Piece>, JobError> {
    let source = &target.source;
    let mut pieces = Vec::new();
    for placement in placements.iter().filter(|placement| placement.is_here()) {
        let keyspace = &placement.keyspace;
        if target.only.as_ref().is_some_and(|only| only != keyspace) {
            continue;
        }
        if placement.elsewhere.contains(source) {
            let description = format!("keyspace {keyspace}");
            pieces.push(Piece { key: keyspace.clone(), description, arguments: Vec::new() });
        } else if target.only.is_some() || ledger.is_unbuilt(placement) {
            return Err(JobError::NotInSource { datacenter: source.clone(), keyspace: keyspace.clone() });
        }
    }
    match &target.only {
        Some(only) if pieces.is_empty() => Err(JobError::NotHere { keyspace: only.clone() }),
        Some(_) | None => Ok(pieces),
    }
}

#[cfg(test)]
mod tests {
    use super::ledger::tests::placed;
    use super::*;
    use crate::rows::Keyspace;

    fn keys(placements: &[Placement], scope: &str, stage: RebuildStage) -> Result<Vec<String>, JobError> {
        let target = Target::of_scope(Some(scope)).expect("a target");
        let pieces = pieces(placements, &target, &Ledger::new(Some(stage)))?;
        Ok(pieces.into_iter().map(|piece| piece.key).collect())
    }

    #[test]
    fn local_and_excluded_keyspaces_are_left_out_unless_they_are_named() {
        let all = [placed("shop", true, &["dc1"]), placed("local", true, &[]), placed("excluded", false, &["dc1"])];
        assert_eq!(keys(&all, "@dc1", RebuildStage::Awaited).expect("planned"), ["shop"]);
        assert_eq!(keys(&all, "shop@dc1", RebuildStage::Awaited).expect("planned"), ["shop"]);
        for scope in ["local@dc1", "excluded@dc1", "misspelt@dc1"] {
            assert!(keys(&all, scope, RebuildStage::Awaited).is_err(), "{scope}");
        }
    }

    #[test]
    fn source_must_have_every_keyspace_that_is_not_rebuilt() {
        let all = [placed("shop", true, &["dc1"]), placed("logs", true, &["dc3"])];
        assert!(keys(&all, "@dc1", RebuildStage::Awaited).is_err_and(|why| why.to_string().contains("keyspace logs")));
        assert_eq!(keys(&all, "@dc1", RebuildStage::Complete).expect("planned"), ["shop"]);
    }

    #[test]
    fn factor_of_zero_is_no_replica_and_system_keyspaces_do_not_count() {
        let keyspace = |name: &str| {
            let class = "org.apache.cassandra.locator.NetworkTopologyStrategy";
            let entries = [("class", class), ("dc1", "3"), ("dc2", "0")];
            let replication = entries.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
            Keyspace { name: name.to_owned(), replication }
        };
        let all = ["shop", "system_auth", "pilotmesh_lock_1"].map(keyspace);
        assert_eq!(placements(&all, "dc2"), [placed("shop", false, &["dc1"])]);
    }
}
