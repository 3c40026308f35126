//! [`Kind`], the models that [`Options`] can name, and their shares of the default swarm.
//!
//! These three are part of the released interface. Any further model is chosen as a [`Model`] and needs nothing here.

use super::consensus::MemberCallKind;
use super::{Model, elasticsearch, etcd, ring};
use crate::world::chance::Chance;
use crate::world::run::Options;
use policies::world::Kept;

/// Which database the members of a run have.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Kind {
    /// A Cassandra-like ring.
    #[default]
    Ring,
    /// Members of etcd.
    Etcd,
    /// Nodes of Elasticsearch.
    Elasticsearch,
}

impl From<Kind> for Model {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Ring => Self(&ring::MODEL),
            Kind::Etcd => Self(&etcd::MODEL),
            Kind::Elasticsearch => Self(&elasticsearch::MODEL),
        }
    }
}

impl MemberCallKind {
    /// Those of this database.
    pub fn of_database(database: Kind) -> &'static [Self] {
        match database {
            Kind::Ring => &[],
            Kind::Etcd => &Self::OF_ETCD,
            Kind::Elasticsearch => &Self::OF_ELASTICSEARCH,
        }
    }
}

/// The fault families of these models, which `schedule` re-exports.
pub(crate) mod families {
    pub use super::elasticsearch::OF_ELASTICSEARCH;
    pub use super::etcd::OF_ETCD;
}

impl Options {
    /// A run of the swarm on either database: one in five is on etcd. What is drawn for the others does not change by it.
    pub fn either(seed: u64) -> Self {
        if Chance::of(seed, "which database").happens(200) { Self::etcd(seed) } else { Self::swarm(seed) }
    }

    /// A run as it is drawn without them: three in ten on a cluster that has been there for long, one in ten on one that loses a
    /// member's disk, and half of all with a person who approves what is asked for. One in ten of all these is on Elasticsearch.
    /// In one of ten other pilots are set meanwhile. Three in a hundred are on a cluster that ran without pilots, and in two a
    /// member is away for about as long as tombstones are kept.
    pub fn drawn(seed: u64) -> Self {
        if Chance::of(seed, "with pilots or not").happens(30) {
            return Self::adopted(seed);
        }
        if Chance::of(seed, "away for long or not").happens(20) {
            return Self::away(seed);
        }
        let options = if Chance::of(seed, "on Elasticsearch or not").happens(100) {
            Self::elasticsearch(seed)
        } else {
            Self::drawn_on_others(seed)
        };
        let options = if Chance::of(seed, "a document or not").happens(150) {
            let in_a_map = Chance::of(seed, "in a ConfigMap or not").happens(300);
            Self { document: Some(if in_a_map { Kept::ConfigMap } else { Kept::Object }), ..options }
        } else {
            options
        };
        let options = if Chance::of(seed, "broken settings or not").happens(100) {
            options.with_broken_settings()
        } else {
            options
        };
        let upgrades = Chance::of(seed, "other pilots or not").happens(100);
        if upgrades { options.with_other_pilots() } else { options }
    }
}
