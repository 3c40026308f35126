//! The rebuild of datacenter `b` from `a`.

use super::*;
use policies::job::{assignment, outcome};
use policies::plan::condition::{REBUILD_NEEDED, REPAIR_AFTER_REBUILD};
use protocol::admin::AdminReport;
use protocol::datacenter::{DatacenterReport, KeyspaceSet, KeyspaceSummary, NodeCounts, OtherDatacenter};
use protocol::rebuild::{REBUILD, RebuildStage};

struct Joined {
    world: ObservedState,
    report: DatacenterReport,
    /// What the members have noted.
    stage: RebuildStage,
}

impl Joined {
    fn new(stage: RebuildStage) -> Self {
        let report = DatacenterReport {
            own: "b".to_owned(),
            others: vec![OtherDatacenter::new("a", true, NodeCounts::new(3, 0))],
            schema_agreed: Some(true),
            keyspaces: Some(KeyspaceSummary::default()),
            ..DatacenterReport::default()
        };
        let mut joined = Self { world: cluster(3, ""), report, stage };
        joined.settle();
        joined
    }

    fn observed(&self) -> ObservedState {
        let admin =
            AdminReport { datacenters: Some(self.report.clone()), rebuild: Some(self.stage), ..AdminReport::default() };
        let mut world = self.world.clone();
        for name in self.world.pilots.keys() {
            world.admin.insert(name.clone(), Arc::new(admin.clone()));
        }
        world
    }

    fn settle(&mut self) {
        for _ in 0..20 {
            let plan = plan(&self.observed());
            let Some(Action::WriteRecord(_, written)) = plan.act else { return };
            *record(&mut self.world) = *written;
            self.world.record.as_mut().expect("formed").object.version.0.push('1');
        }
        panic!("the cluster state is written endlessly");
    }

    fn summary(&mut self) -> &mut KeyspaceSummary {
        self.report.keyspaces.get_or_insert_default()
    }

    fn request(&mut self, value: &str) -> Result<(), String> {
        self.world.set.requests.insert(REBUILD.to_owned(), value.to_owned());
        self.settle();
        outcome(&record(&mut self.world).jobs, REBUILD, value).expect("handled")
    }

    fn job(&self) -> JobAssignment {
        let record = &self.world.record.as_ref().expect("formed").record;
        assignment(&self.observed(), LIMITS, record).expect("a job")
    }

    fn report_done(&mut self) {
        let JobAssignment { job, kind, member, .. } = self.job();
        let ordinal = member.and_then(|name| name.ordinal()).expect("assigned");
        let state = JobState::Done;
        let own =
            JobStatus { job, kind, state, pieces_done: 2, pieces_total: 2, piece: None, failures: 0, error: None };
        pilot(&mut self.world, ordinal).jobs.own = Some(own);
    }

    fn finish(&mut self, members: u32) {
        for _ in 0..members {
            self.report_done();
            self.settle();
        }
    }

    fn recorded_stage(&mut self) -> Option<RebuildStage> {
        record(&mut self.world).jobs.rebuild.stage
    }
}

#[test]
fn datacenter_is_complete_after_the_last_member_and_is_then_repaired() {
    let mut joined = Joined::new(RebuildStage::Awaited);
    assert!(condition(&joined.world, REBUILD_NEEDED).is_some());
    assert_eq!(joined.request("1 from=a"), Ok(()));
    assert_eq!(joined.job().kind.to_string(), "rebuild");
    joined.finish(2);
    assert_eq!(joined.recorded_stage(), Some(RebuildStage::Awaited));
    joined.finish(1);
    assert_eq!(joined.recorded_stage(), Some(RebuildStage::Complete));
    assert_eq!(condition(&joined.world, REBUILD_NEEDED), None);
    assert!(condition(&joined.world, REPAIR_AFTER_REBUILD).is_some());
    assert_eq!(joined.job().kind, JobKind::FullRepair);
    joined.finish(3);
    assert_eq!(condition(&joined.world, REPAIR_AFTER_REBUILD), None);
}

#[test]
fn next_member_starts_before_the_last_is_recorded() {
    let mut joined = Joined::new(RebuildStage::Awaited);
    assert_eq!(joined.request("1 from=a"), Ok(()));
    joined.report_done();
    assert_eq!(joined.job().member, Some(name(1)));
}

#[test]
fn partial_or_cancelled_rebuild_leaves_the_pods_unready() {
    let mut joined = Joined::new(RebuildStage::Awaited);
    assert_eq!(joined.request("1 only=shop from=a"), Ok(()));
    joined.finish(3);
    assert_eq!(joined.request("2 from=a"), Ok(()));
    assert_eq!(joined.request("3 cancel"), Ok(()));
    assert_eq!(joined.recorded_stage(), Some(RebuildStage::Awaited));
    assert!(condition(&joined.world, REBUILD_NEEDED).is_some_and(|message| message.contains("not ready")));
}

#[test]
fn wrong_source_and_missing_replicas_are_refused() {
    let mut joined = Joined::new(RebuildStage::Awaited);
    assert!(joined.request("1 from=b").is_err_and(|why| why.contains("is this datacenter")));
    assert!(joined.request("2 from=c").is_err_and(|why| why.contains("has no datacenter")));
    joined.summary().partial_sources = 1;
    assert!(joined.request("3 from=a").is_err_and(|why| why.contains("a has no replicas")));
    joined.summary().missing = KeyspaceSet::of(["shop"]);
    assert!(joined.request("4 from=a").is_err_and(|why| why.contains("pilot doctor")));
}

#[test]
fn rebuild_waits_for_its_source_and_for_schema_agreement() {
    let mut joined = Joined::new(RebuildStage::Awaited);
    joined.report.others[0].nodes = NodeCounts::new(2, 1);
    assert_eq!(joined.request("1 from=a"), Ok(()));
    assert_eq!(joined.job().step, "rebuild is paused: c-0 sees 1 of 3 nodes of a down");
    joined.report.others[0].nodes = NodeCounts::new(3, 0);
    joined.report.schema_agreed = Some(false);
    assert_eq!(joined.job().member, None);
    joined.report.schema_agreed = Some(true);
    assert_eq!(joined.job().member, Some(name(0)));
}

#[test]
fn keyspace_that_is_extended_later_needs_a_rebuild() {
    let mut joined = Joined::new(RebuildStage::Complete);
    assert_eq!(condition(&joined.world, REBUILD_NEEDED), None);
    joined.summary().unbuilt = KeyspaceSet::of(["shop"]);
    joined.settle();
    assert!(condition(&joined.world, REBUILD_NEEDED).is_some_and(|message| message.contains("--only")));
    assert_eq!(joined.recorded_stage(), Some(RebuildStage::Complete));
}

#[test]
fn member_that_lacks_data_after_its_turn_gets_another() {
    let mut joined = Joined::new(RebuildStage::Awaited);
    assert_eq!(joined.request("1 from=a"), Ok(()));
    let first = joined.job().job;
    joined.summary().unbuilt = KeyspaceSet::of(["late"]);
    joined.finish(3);
    joined.world.clock = joined.world.clock.map(|now| now + 10);
    joined.settle();
    assert_eq!(joined.recorded_stage(), Some(RebuildStage::Awaited));
    assert_ne!(joined.job().job, first);
    joined.finish(3);
    // The last member's report lags behind its job.
    assert_eq!(joined.recorded_stage(), Some(RebuildStage::Awaited));
    joined.summary().unbuilt = KeyspaceSet::default();
    joined.settle();
    assert_eq!(joined.recorded_stage(), Some(RebuildStage::Complete));
}

#[test]
fn own_data_can_be_accepted_once_the_source_has_left() {
    let mut joined = Joined::new(RebuildStage::Awaited);
    joined.report.others[0].nodes = NodeCounts::new(0, 3);
    assert!(joined.request("1 from=b").is_err());
    joined.report.others[0].nodes = NodeCounts::new(0, 0);
    assert!(joined.request("2 from=a").is_err_and(|why| why.contains("--from b")));
    assert_eq!(joined.request("3 from=b"), Ok(()));
    assert_eq!(joined.recorded_stage(), Some(RebuildStage::Complete));
}

#[test]
fn lost_cluster_state_repeats_the_repair_but_not_the_rebuild() {
    let mut joined = Joined::new(RebuildStage::Awaited);
    record(&mut joined.world).jobs.rebuild.stage = None;
    joined.stage = RebuildStage::Complete;
    assert!(joined.request("1 from=a").is_err_and(|why| why.contains("already rebuilt")));
    assert!(condition(&joined.world, REPAIR_AFTER_REBUILD).is_some());
    assert_eq!(joined.job().kind, JobKind::FullRepair);
}

#[test]
fn scheduled_repair_waits_for_the_first_rebuild() {
    for (stage, starts) in [(RebuildStage::Awaited, false), (RebuildStage::Complete, true)] {
        let mut joined = Joined::new(stage);
        joined.world.policy = Arc::new(policy("repair: { schedule: '0 3 * * *' }").expect("a valid policy"));
        joined.settle();
        joined.world.clock = joined.world.clock.map(|now| now + DAY);
        joined.settle();
        assert_eq!(record(&mut joined.world).jobs.repair.is_some(), starts, "{stage:?}");
    }
}

#[test]
fn scale_in_waits_for_the_first_rebuild() {
    let mut joined = Joined::new(RebuildStage::Awaited);
    joined.world = cluster(4, "");
    kept_for(&mut joined.world, 3);
    joined.settle();
    let plan = plan(&joined.observed());
    assert!(plan.reasons.iter().any(|reason| reason.fact.contains("has no data yet")), "{plan:?}");
    assert_eq!(record(&mut joined.world).intent, None);
}
