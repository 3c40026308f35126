//! The `--ring-*` flags of `pilot inject`.

use bootstrap::ring::Ring;
use clap::Args;

#[derive(Debug, Args)]
#[group(conflicts_with_all = ["remove", "component"])]
#[expect(clippy::struct_field_names, reason = "they are the flags' names")]
pub(super) struct RingFlags {
    /// Another datacenter of the same ring. Repeat it for each. All --ring-* flags are stored in the policy ConfigMap and
    /// replace the earlier ones, so they need --all or that ConfigMap in the input.
    #[arg(long, value_name = "NAME")]
    ring_datacenter: Vec<String>,
    /// The DNS name or address of a node in another datacenter, whose ring a new cluster joins. Repeat it for each. Default
    /// with --adopt: the container's seeds outside its StatefulSet.
    #[arg(long, value_name = "HOST")]
    ring_seed: Vec<String>,
    /// The ring's cluster name, which gets no suffix. Default with --ring-seed: the container's cluster name.
    #[arg(long, value_name = "NAME")]
    ring_cluster_name: Option<String>,
    /// An address range of the other datacenters. Repeat it for each. If a NetworkPolicy in the input restricts the pods,
    /// another is added that admits these ranges.
    #[arg(long, value_name = "CIDR")]
    ring_peer_cidr: Vec<String>,
    /// A keyspace that is deliberately not replicated to this datacenter. Repeat it for each.
    #[arg(long, value_name = "NAME")]
    ring_exclude: Vec<String>,
    /// Whether the seeds' client port uses TLS. Default: as this cluster's own.
    #[arg(long, value_name = "BOOL")]
    ring_seed_tls: Option<bool>,
}

impl RingFlags {
    /// What the flags say, if any is given.
    pub(super) fn section(&self) -> Option<Ring> {
        let ring = Ring {
            cluster_name: self.ring_cluster_name.clone(),
            seeds: self.ring_seed.clone(),
            datacenters: self.ring_datacenter.clone(),
            peer_cidrs: self.ring_peer_cidr.clone(),
            excluded: self.ring_exclude.clone(),
            seed_tls: self.ring_seed_tls,
        };
        if ring == Ring::default() { None } else { Some(ring) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::deploy::InjectArgs;
    use clap::Parser;

    fn parse(flags: &str) -> Result<Option<Ring>, clap::Error> {
        let line = format!("inject -f - --image pilot:1 {flags}");
        Ok(InjectArgs::try_parse_from(line.split_whitespace())?.ring.section())
    }

    #[test]
    fn repeated_flags_become_one_section() {
        assert_eq!(parse("").unwrap(), None);
        let ring = parse("--ring-seed a --ring-seed b --ring-datacenter dc1 --ring-seed-tls false").unwrap().unwrap();
        assert_eq!(ring.seeds, ["a", "b"]);
        assert_eq!(ring.datacenters, ["dc1"]);
        assert_eq!(ring.seed_tls, Some(false));
    }

    #[test]
    fn component_cannot_carry_the_section() {
        assert!(parse("--ring-datacenter dc1 --component").is_err());
    }
}
