//! Creates declared keyspaces, reports the steps towards their factors, and takes one when the coordinator commands it.

use super::factor::Place;
use super::{DeclaredError, locked};
use crate::Cassandra;
use crate::cql;
use crate::datacenters::system_keyspaces::set_factor;
use crate::wire::CqlError;
use driver_core::AdminError;
use driver_core::server_text::withhold;
use protocol::job::replication::FactorStep;
use protocol::named_call::NamedCall;
use scylla_cql::frame::response::error::DbError;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The report must fit into a gossip message. Further steps appear as these are done.
const MOST_STEPS_REPORTED: usize = 16;
const ALTER_WITHIN: Duration = Duration::from_secs(60);
/// A step that Cassandra has rejected makes way for the others for this long. Each new attempt costs a repair.
const REJECTION_LASTS: Duration = Duration::from_hours(6);

/// The declared keyspaces, by name.
#[derive(Default)]
pub(super) struct Keyspaces {
    factors: BTreeMap<String, u32>,
    rejections: BTreeMap<String, (Instant, String)>,
}

impl Keyspaces {
    /// Replaces the list. A changed entry is tried again at once.
    pub(super) fn declare(&mut self, factors: BTreeMap<String, u32>) {
        self.rejections.retain(|name, _| self.factors.get(name) == factors.get(name));
        self.factors = factors;
    }
}

impl Cassandra {
    /// The keyspaces whose factor the cluster's values choose.
    pub(crate) fn declared_keyspaces(&self) -> BTreeSet<String> {
        locked(&self.declared.keyspaces).factors.keys().cloned().collect()
    }

    /// The steps that are due, as of the last probe.
    pub(crate) fn factor_steps(&self) -> Vec<FactorStep> {
        let Some(view) = self.view() else { return Vec::new() };
        let mut declared = locked(&self.declared.keyspaces);
        declared.rejections.retain(|_, (at, _)| at.elapsed() < REJECTION_LASTS);
        let steps = declared.factors.iter().filter_map(|(name, wanted)| {
            if declared.rejections.contains_key(name) {
                return None;
            }
            let keyspace = view.keyspaces.iter().find(|keyspace| keyspace.name == *name)?;
            // `ensure_keyspace` reports the obstacles.
            Place::of(&view).step(keyspace, *wanted).ok()?
        });
        steps.take(MOST_STEPS_REPORTED).collect()
    }

    /// The message about a step that Cassandra has rejected.
    pub(crate) fn rejected_step(&self) -> Option<String> {
        let declared = locked(&self.declared.keyspaces);
        let (name, (_, why)) = declared.rejections.first_key_value()?;
        Some(format!("cannot change the factor of keyspace {name:?}, so declare its present one: {why:.400}"))
    }

    /// Creates a missing keyspace with this factor. Of an existing one, it only checks that its declared factor can be reached.
    pub(super) async fn ensure_keyspace(&self, address: IpAddr, name: &str, factor: u32) -> Result<(), DeclaredError> {
        let view = self.view().ok_or(DeclaredError::NotServing)?;
        let place = Place::of(&view);
        if let Some(keyspace) = view.keyspaces.iter().find(|keyspace| keyspace.name == name) {
            if let Some(wanted) = locked(&self.declared.keyspaces).factors.get(name) {
                place.step(keyspace, *wanted)?;
            }
            return Ok(());
        }
        let statement = place.creation(name, factor)?;
        self.administer(address).await?.run(&statement).await?;
        tracing::info!(keyspace = name, replicas = factor, "created a declared keyspace");
        Ok(())
    }

    /// Takes the step that this call names, unless it is no longer due.
    pub(crate) async fn call_factor_step(&self, call: &NamedCall, address: IpAddr) -> Result<(), AdminError> {
        let Some(step) = self.factor_steps().into_iter().find(|step| step.call() == *call) else { return Ok(()) };
        let result = timeout(ALTER_WITHIN, self.alter(&step, address)).await;
        let result = result.map_err(|elapsed| AdminError::Unavailable(elapsed.into()))?;
        result.map_err(|error| AdminError::Failed { call: format!("finish {step}"), source: error.into() })
    }

    async fn alter(&self, step: &FactorStep, address: IpAddr) -> Result<(), DeclaredError> {
        let view = self.view().ok_or(DeclaredError::NotServing)?;
        let session = &mut self.administer(address).await?;
        // The factor may have changed since the probe, and must not move by more than one.
        let keyspaces = cql::keyspaces(session).await?;
        let Some(keyspace) = keyspaces.iter().find(|keyspace| keyspace.name == step.unit) else { return Ok(()) };
        // Only the declared factor must fit the ring. A restore can bring one that is several above its size.
        let Some(wanted) = locked(&self.declared.keyspaces).factors.get(&step.unit).copied() else { return Ok(()) };
        let with_counters = cql::keyspaces_with_counters(session).await?;
        if Place::of(&view).with_counters(&with_counters).step(keyspace, wanted)?.as_ref() != Some(step) {
            return Ok(());
        }
        let result = set_factor(session, &step.unit, &view.own, Some(step.to)).await;
        if let Some(why) = result.as_ref().err().and_then(rejection) {
            locked(&self.declared.keyspaces).rejections.insert(step.unit.clone(), (Instant::now(), withhold(why)));
        }
        Ok(result?)
    }
}

/// Cassandra's reason, if it would reject the same statement again.
fn rejection(error: &CqlError) -> Option<&str> {
    let (CqlError::Server { answer, .. } | CqlError::NotLetIn(answer)) = error else { return None };
    let lasting = [DbError::Invalid, DbError::ConfigError, DbError::Unauthorized];
    let reason = lasting.iter().find_map(|kind| answer.strip_suffix(&format!(" ({kind})")))?;
    // A member has begun to join or restart since the command.
    if reason.contains("not in normal state") { None } else { Some(reason) }
}
