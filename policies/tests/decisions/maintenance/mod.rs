//! Repairs, requests, windows, major upgrades, pausing, stopping and volume growth.

mod datacenters;
mod day_two;
mod exclusions;
mod factors;
mod rebuild;
mod recovery;
mod repair;
mod replication;
mod requests;
mod upgrade;

use crate::world::*;
use policies::job::assignment;
use policies::job::cleanup::new_record;
use policies::plan::condition::ConditionType;
use policies::plan::{Action, Plan};
use policies::policy::Policy;
use policies::world::ObservedState;
use protocol::job::{JobAssignment, JobKind, JobState, JobStatus};
use protocol::maintenance::MaintenanceFacts;
use std::sync::Arc;

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;
/// Monday, 5 January 2026, 00:00 UTC.
const MONDAY: u64 = 1_767_571_200;

fn policy(spec: &str) -> Result<Policy, String> {
    let text =
        format!("apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: {{ name: p }}\nspec: {{ {spec} }}");
    Policy::parse(&text, "policy.yaml").map_err(|faults| faults.to_string())
}

/// A cleaned Cassandra cluster with two tables, on Monday.
fn cluster(members: u32, spec: &str) -> ObservedState {
    let mut world = healthy(&(0..members).collect::<Vec<_>>(), members);
    for ordinal in 0..members {
        let jobs = &mut pilot(&mut world, ordinal).jobs;
        jobs.supported = vec![JobKind::Cleanup, JobKind::Repair, JobKind::FullRepair, JobKind::UpgradeSstables];
        jobs.facts = Some(MaintenanceFacts::default());
    }
    let mut cleanup = new_record(record(&mut world));
    cleanup.members.values_mut().for_each(|done| *done = true);
    record(&mut world).jobs.cleanup = Some(cleanup);
    world.tables = Some(Arc::new([("shop.items".to_owned(), 10 * DAY), ("shop2.carts".to_owned(), 20 * DAY)].into()));
    world.policy = Arc::new(policy(spec).expect("a valid policy"));
    at(&mut world, 0);
    world
}

/// Applies writes of the cluster state that open no operation, and returns the next plan.
fn reconcile(world: &mut ObservedState) -> Plan {
    for _ in 0..10 {
        let plan = plan(world);
        let facts = world.record.as_mut().expect("a cluster state");
        match plan.act {
            Some(Action::WriteRecord(_, new)) if new.intent == facts.record.intent => {
                facts.record = *new;
                facts.object.version.0.push('1');
            }
            _ => return plan,
        }
    }
    panic!("the cluster state is written endlessly");
}

fn at(world: &mut ObservedState, since_monday: u64) -> Plan {
    world.clock = Some(MONDAY + since_monday);
    reconcile(world)
}

fn request(world: &mut ObservedState, name: &str, value: &str) -> Plan {
    world.set.requests.insert(name.to_owned(), value.to_owned());
    reconcile(world)
}

fn job(world: &ObservedState) -> Option<JobAssignment> {
    assignment(world, LIMITS, &world.record.as_ref()?.record)
}

fn worker(world: &ObservedState) -> Option<u32> {
    job(world)?.member?.ordinal()
}

/// The assigned member reports this state.
fn reports(world: &mut ObservedState, state: JobState) {
    let (JobAssignment { job, kind, .. }, ordinal) = job(world).zip(worker(world)).expect("an assigned job");
    pilot(world, ordinal).jobs.own =
        Some(JobStatus { job, kind, state, pieces_done: 1, pieces_total: 1, piece: None, failures: 0, error: None });
    reconcile(world);
}

fn finish_job(world: &mut ObservedState) {
    for _ in job(world).map_or(0..0, |job| job.members_done..job.members_total) {
        reports(world, JobState::Done);
    }
}

fn facts(world: &mut ObservedState, ordinal: u32) -> &mut MaintenanceFacts {
    pilot(world, ordinal).jobs.facts.get_or_insert_default()
}

fn condition(world: &ObservedState, kind: ConditionType) -> Option<&str> {
    Some(&world.record.as_ref()?.record.condition(kind.name)?.message)
}
