//! Objects that pilots keep as they are meant: one that is missing is made, one that has drifted is corrected.
//!
//! What they are meant to be follows from the cluster's document and its first set alone, so whoever coordinates comes to the same; and
//! no member ends by it. That is why it needs no majority, which may be lacking just for want of such an object.

use crate::plan::{Act, Plan, Rule};
use crate::world::{ObjectRead, Outranked, World};
use serde_json::Value;
use std::fmt;

/// An object that pilots keep, by its name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owned {
    /// The StatefulSet of a further rack.
    Rack(String),
    /// A Service.
    Service(String),
    /// The PodDisruptionBudget.
    Budget(String),
}

impl Owned {
    /// Its name.
    pub fn name(&self) -> &str {
        match self {
            Self::Rack(name) | Self::Service(name) | Self::Budget(name) => name,
        }
    }
}

/// As `kubectl` takes it.
impl fmt::Display for Owned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self {
            Self::Rack(_) => "statefulset",
            Self::Service(_) => "service",
            Self::Budget(_) => "poddisruptionbudget",
        };
        write!(f, "{kind}/{}", self.name())
    }
}

/// How an object differs from what it is meant to be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Drift {
    /// It is not there, and would be this.
    Missing(Value),
    /// Some of its fields are others.
    Changed {
        /// The object.
        object: ObjectRead,
        /// Which, for people.
        fields: Vec<String>,
        /// What corrects them and nothing else: a JSON merge patch (RFC 7386).
        patch: Value,
    },
}

/// So many fields are named in a reason.
const NAMED: usize = 5;

/// The plan that ends this drift; none where that was tried a moment ago.
pub(crate) fn correct(plan: &Plan, world: &World, owned: &Owned, drift: Drift) -> Result<Option<Plan>, Outranked> {
    if world.corrections_paused.contains_key(owned) {
        return Ok(None);
    }
    let (rule, source) = match owned {
        Owned::Rack(_) => (Rule::OneSetPerRack, "the first StatefulSet and the cluster's spec"),
        Owned::Service(_) | Owned::Budget(_) => (Rule::DriftCorrected, "the rendered manifest"),
    };
    let (act, fact) = match drift {
        Drift::Missing(object) => (Act::Make(owned.clone(), object), format!("missing: creating it from {source}")),
        Drift::Changed { object, mut fields, patch } => {
            let more = if fields.len() > NAMED { " and more" } else { "" };
            fields.truncate(NAMED);
            let act = Act::Correct(owned.clone(), object.target(world.epoch)?, patch);
            (act, format!("updating {}{more} to match {source}", fields.join(", ")))
        }
    };
    Ok(Some(plan.clone().act(act, owned, rule, fact)))
}

/// The same for the first Service or budget that has drifted.
pub(crate) fn next(plan: &Plan, world: &World) -> Result<Option<Plan>, Outranked> {
    world.drift.iter().find_map(|(owned, drift)| correct(plan, world, owned, drift.clone()).transpose()).transpose()
}
