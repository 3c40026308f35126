//! The public functions that take no profile. Each applies its `_for` counterpart to the [`DEFAULT`] database, and is re-exported
//! next to it.

use super::DEFAULT;
use crate::labels::Labels;
use crate::manifest::Map;
use crate::owned::rendered;
use crate::pod::PilotParts;
use crate::rights::Rule;
use policies::drift::{Drift, Owned};
use policies::world::ObjectRead;
use serde_json::Value;

/// [`crate::cluster::schema::schema_for`] the default database.
pub fn schema() -> Value {
    crate::cluster::schema::schema_for(DEFAULT)
}

/// [`crate::cluster::schema::markdown_for`] the default database.
pub fn markdown() -> String {
    crate::cluster::schema::markdown_for(DEFAULT)
}

/// The CRDs of the default database and of pilots. [`crate::cluster::all_definitions`] has those of every database.
pub fn definitions() -> [Value; 2] {
    [crate::cluster::definition::documents(DEFAULT), crate::cluster::definition::pilots()]
}

/// [`crate::rbac::objects_for`] the default database.
pub fn rbac_objects(subject: &crate::rbac::Subject, labels: &Labels) -> Vec<Map> {
    crate::rbac::objects_for(DEFAULT, subject, labels)
}

/// [`rendered::objects_for`] the default database.
pub fn owned_objects(set: &str, namespace: Option<&String>) -> [(Owned, Map); 3] {
    rendered::objects_for(DEFAULT, set, namespace)
}

/// [`rendered::drift_for`] the default database.
pub fn drift(first: &ObjectRead, owned: &Owned, found: Option<&(ObjectRead, Value)>) -> Option<Drift> {
    rendered::drift_for(DEFAULT, first, owned, found)
}

impl PilotParts {
    /// [`Self::agent_for`] the default database.
    pub fn agent(&self) -> Map {
        self.agent_for(DEFAULT)
    }

    /// [`Self::launch_mounts_for`] the default database.
    pub fn launch_mounts(&self) -> Vec<Map> {
        self.launch_mounts_for(DEFAULT)
    }

    /// [`Self::volumes_for`] the default database.
    pub fn volumes(&self) -> Vec<Map> {
        self.volumes_for(DEFAULT)
    }
}

impl Rule {
    /// [`Self::resource_for`] the default database.
    pub fn resource(self) -> &'static str {
        self.resource_for(DEFAULT)
    }

    /// [`Self::why_for`] the default database.
    pub fn why(self) -> &'static str {
        static TEXTS: std::sync::LazyLock<std::collections::BTreeMap<Rule, String>> = std::sync::LazyLock::new(|| {
            let rules = crate::rights::Access::ALL.map(|access| access.right().rule);
            rules.into_iter().map(|rule| (rule, rule.why_for(DEFAULT))).collect()
        });
        TEXTS.get(&self).map_or("", String::as_str)
    }
}
