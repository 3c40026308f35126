//! The member's names and address, from which the context of a start is built.

use driver_core::{StartContext, StartKind};
use protocol::id::{ClusterId, Uid};
use protocol::record::copies::stem;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Where this member is.
#[derive(Debug, Clone)]
pub(crate) struct Place {
    /// The cluster's name as the user gave it. The database's own cluster name also has a part of the cluster ID.
    pub(crate) cluster_name: String,
    /// The member's address.
    pub(crate) address: IpAddr,
    /// Its datacenter.
    pub(crate) data_center: String,
    /// Its rack.
    pub(crate) rack: String,
    /// Its pod.
    pub(crate) pod: Uid,
}

impl Place {
    /// The context of a start that replaces no member.
    ///
    /// `cluster` is `None` only for an adopted database, which keeps its name.
    pub(super) fn context(&self, kind: StartKind, cluster: Option<&ClusterId>, seeds: Vec<IpAddr>) -> StartContext {
        let cluster_name = match cluster {
            Some(cluster) => database_cluster_name(&self.cluster_name, cluster),
            None => self.cluster_name.clone(),
        };
        StartContext {
            kind,
            cluster_name,
            address: self.address,
            seeds,
            data_center: self.data_center.clone(),
            rack: self.rack.clone(),
            racks: BTreeSet::new(),
            replaces: None,
        }
    }
}

/// The name by which the members of one database cluster recognize each other.
///
/// A database accepts any server with the same cluster name at a member's old address. Pod addresses are reused, also by a
/// StatefulSet of the same name in another namespace, so two clusters could merge. Ten digits of the cluster ID prevent that, and
/// keep the name within the databases' limits.
fn database_cluster_name(name: &str, cluster: &ClusterId) -> String {
    format!("{name}-{}", stem(cluster))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clusters_of_one_name_get_different_database_names() {
        let of = |id: &str| database_cluster_name("orders", &ClusterId::new(id));
        assert_eq!(of("a24d82afb3fc969e"), "orders-a24d82afb3");
        assert_ne!(of("a24d82afb3fc969e"), of("809b4deec6948a98"));
    }
}
