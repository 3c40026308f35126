//! The rules for a `ring` section, which hold for the resource and for the flags of `pilot inject` alike.

use crate::profile::rules::matches;
use crate::ring::{CIDR, CLUSTER_NAME, DATACENTER, KEYSPACE, LONGEST_SEED, Ring, SEED};
use crate::ring::{MOST_CIDRS, MOST_EXCLUDED, MOST_LISTED, MOST_SEEDS};
use protocol::datacenter::MOST_DATACENTERS;
use std::net::IpAddr;

/// The replicated keyspaces of which every datacenter needs replicas.
const SYSTEM_KEYSPACES: [&str; 3] = ["system_auth", "system_distributed", "system_traces"];

/// The rule for a field's value, or for each of its items.
pub(super) struct Field {
    /// Its name in the resource.
    pub(super) name: &'static str,
    /// Its flag of `pilot inject`.
    pub(super) flag: &'static str,
    /// The most values.
    pub(super) most: usize,
    pub(super) is_valid: fn(&str) -> bool,
    pub(super) rule: &'static str,
    pub(super) remedy: &'static str,
}

pub(super) const NAME: Field = Field {
    name: "clusterName",
    flag: "--ring-cluster-name",
    most: 1,
    is_valid: |name| matches(CLUSTER_NAME, name),
    rule: "be 1 to 128 printable characters, without a space at either end",
    remedy: "copy it from `nodetool describecluster` or `pilot status`",
};

pub(super) const SEEDS: Field = Field {
    name: "seeds",
    flag: "--ring-seed",
    most: MOST_SEEDS,
    is_valid: is_seed,
    rule: "be one DNS name or IP address, without a port",
    remedy: "for example, seeds.dc1.example or 10.8.0.11; all datacenters must use the same ports",
};

pub(super) const DATACENTERS: Field = Field {
    name: "datacenters",
    flag: "--ring-datacenter",
    most: MOST_LISTED,
    is_valid: |name| matches(DATACENTER, name),
    rule: "be 1 to 64 letters, digits, `-`, `_` or `.`",
    remedy: "copy it from `nodetool status`",
};

pub(super) const PEER_CIDRS: Field = Field {
    name: "peerCidrs",
    flag: "--ring-peer-cidr",
    most: MOST_CIDRS,
    is_valid: is_cidr,
    rule: "be an address range that starts at its first address",
    remedy: "for example, 10.8.0.0/16, or 10.8.0.11/32 for one node",
};

pub(super) const EXCLUDED: Field = Field {
    name: "excludedKeyspaces",
    flag: "--ring-exclude",
    most: MOST_EXCLUDED,
    is_valid: |name| matches(KEYSPACE, name) && !SYSTEM_KEYSPACES.contains(&name),
    rule: "be the name of one of your own keyspaces",
    remedy: "write it without CQL's quotes; system keyspaces cannot be excluded",
};

fn is_seed(seed: &str) -> bool {
    if seed.len() > LONGEST_SEED || !matches(SEED, seed) {
        return false;
    }
    !seed.contains(':') || seed.parse::<IpAddr>().is_ok()
}

/// A range with bits after its prefix is ambiguous: it could mean the network or the one address.
fn is_cidr(cidr: &str) -> bool {
    let Some((address, prefix)) = cidr.split_once('/') else { return false };
    let (Ok(address), Ok(prefix)) = (address.parse::<IpAddr>(), prefix.parse::<u32>()) else { return false };
    let host_bits = match address {
        IpAddr::V4(address) => u32::from(address).checked_shl(prefix).map(u128::from),
        IpAddr::V6(address) => u128::from(address).checked_shl(prefix),
    };
    matches(CIDR, cidr) && host_bits.unwrap_or(0) == 0
}

/// What the rest of a spec or manifest says about the cluster.
pub(super) struct Context<'a> {
    /// Its own datacenter, if that is known.
    pub(super) datacenter: Option<&'a str>,
    /// Whether its members are in the ring already.
    pub(super) adopts: bool,
    /// Whether it starts from a backup.
    pub(super) restores: bool,
    /// Whether it uses passwords, and the pilots have no superuser.
    pub(super) lacks_superuser: bool,
}

/// A field that does not fit the others.
pub(super) struct Conflict {
    pub(super) field: &'static Field,
    pub(super) rule: String,
    /// The remedy in a resource.
    pub(super) in_spec: &'static str,
    /// The remedy on the command line.
    pub(super) in_flags: &'static str,
}

pub(super) fn conflicts(ring: &Ring, context: &Context<'_>) -> Vec<Conflict> {
    let mut conflicts = Vec::new();
    let others = ring.datacenters.iter().filter(|name| Some(name.as_str()) != context.datacenter).count();
    if others > MOST_DATACENTERS {
        conflicts.push(Conflict {
            field: &DATACENTERS,
            rule: format!("name at most {MOST_DATACENTERS} other datacenters"),
            in_spec: "remove those that are not in the ring",
            in_flags: "omit those that are not in the ring",
        });
    }
    if ring.seeds.is_empty() {
        return conflicts;
    }
    let mut seeds_must = |rule: &str, in_spec: &'static str, in_flags: &'static str| {
        conflicts.push(Conflict { field: &SEEDS, rule: rule.to_owned(), in_spec, in_flags });
    };
    if others == 0 {
        seeds_must(
            "come with the name of their datacenter, which must differ from this cluster's",
            "list it in spec.ring.datacenters, and give this cluster a new name in spec.dataCenter",
            "pass --ring-datacenter, and give a new cluster a new name in CASSANDRA_DC",
        );
    }
    if context.adopts {
        return conflicts;
    }
    if ring.cluster_name.is_none() {
        seeds_must(
            "come with the cluster name of their ring",
            "set spec.ring.clusterName as `nodetool describecluster` shows it",
            "pass --ring-cluster-name as `nodetool describecluster` shows it",
        );
    }
    if context.restores {
        seeds_must(
            "not be combined with a restore, which would overwrite data in every datacenter",
            "remove spec.restoreFrom: a datacenter that joins gets its data from a rebuild",
            "omit --restore-from: a datacenter that joins gets its data from a rebuild",
        );
    }
    if context.lacks_superuser {
        seeds_must(
            "come with a superuser of their ring, because the pilots replicate the roles to this datacenter",
            "name its Secret in spec.authentication.superuser",
            "pass its Secret with --superuser-secret",
        );
    }
    conflicts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_is_one_host_without_a_port() {
        for seed in ["vm1", "orders-members.shop.svc", "seeds.dc1.example.", "10.8.0.11", "fd00::1"] {
            assert!(is_seed(seed), "{seed}");
        }
        for seed in ["", "10.8.0.11:7000", "vm1:7000", "a,b", "10.8.0.256", "10.8.0", "a..b", ":::", "a\nb", "a\"b"] {
            assert!(!is_seed(seed), "{seed}");
        }
    }

    #[test]
    fn range_starts_at_its_first_address() {
        for cidr in ["10.8.0.0/16", "10.8.0.11/32", "0.0.0.0/0", "fd00::/8", "fd00::1/128"] {
            assert!(is_cidr(cidr), "{cidr}");
        }
        for cidr in ["10.8.0.11", "10.8.0.11/16", "10.0.0.0/0", "10.8.0.0/33", "10.8.0.0/+16", "fd00::1/64"] {
            assert!(!is_cidr(cidr), "{cidr}");
        }
    }
}
