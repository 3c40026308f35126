//! What `pilot adopt` must know about a workload before it can make a StatefulSet that the injection accepts.

use super::select;
use crate::injection::database::without_restarts;
use crate::injection::facts::Judge;
use crate::injection::{AdoptionNeeds, Options};
use crate::manifest::{Map, Value};
use crate::profile::Profile;
use policies::policy::fault::{Fault, Position};

/// The database in a workload.
#[derive(Debug, Clone)]
pub struct Survey {
    /// Which one it is.
    pub profile: &'static Profile,
    /// Its container.
    pub container: String,
    /// The claim template with its data.
    pub claim: String,
    /// What the server lacks.
    pub needs: AdoptionNeeds,
    /// Whether its members have stored each other's DNS names.
    pub stores_member_hosts: bool,
    /// Whether a ready pod lets the next one stop.
    pub restarts_by_readiness: bool,
    /// How to move its data instead. It completes "and".
    pub data_transfer: &'static str,
}

impl Survey {
    /// Why `pilot adopt` cannot take this server out of a Deployment, as a clause.
    pub fn deployment_obstacle(&self) -> Option<&'static str> {
        const STORED_HOST: &str = "the server has stored its host name, which a StatefulSet would change";
        let has_stored_host = self.stores_member_hosts && !self.needs.replication;
        self.needs.obstacle.or(has_stored_host.then_some(STORED_HOST))
    }
}

/// Surveys a StatefulSet. `others` are the objects that it refers to.
///
/// # Errors
/// If it has no database container with a known layout, or the data's volume is unusable. An injection reports all else.
pub fn survey(set: &Map, others: &[&Map], options: &Options) -> Result<Survey, Vec<Fault>> {
    let set = Value::from(set.clone());
    let (profile, injection) = select(&set, options);
    let mut judge = Judge {
        profile,
        injection,
        options,
        values: None,
        set: &set,
        others,
        place: &|_| Position::START,
        had_pilots: false,
        earlier: &[],
        earlier_driver: None,
        faults: Vec::new(),
        notes: Vec::new(),
    };
    let Some(container) = judge.container(options) else { return Err(judge.faults) };
    let Some(data) = judge.data(&container, options) else { return Err(without_restarts(judge.faults)) };
    Ok(Survey {
        profile,
        claim: data.claim,
        needs: injection.adoption_needs(&judge, &container),
        container,
        stores_member_hosts: injection.stores_member_hosts(),
        restarts_by_readiness: injection.adopts_by_rolling_update(),
        data_transfer: injection.data_transfer(),
    })
}
