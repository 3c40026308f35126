//! The `--ring-*` flags of `pilot inject`. [`super::InjectArgs`] is a released type, and has no place for them.

use bootstrap::ring::Ring;
use clap::{Arg, ArgAction, ArgMatches, value_parser};
use policies::database::DatabaseTraits;
use policies::world::Capabilities;

const CLUSTER_NAME: &str = "ring-cluster-name";
const SEED: &str = "ring-seed";
const DATACENTER: &str = "ring-datacenter";
const PEER_CIDR: &str = "ring-peer-cidr";
const EXCLUDE: &str = "ring-exclude";
const SEED_TLS: &str = "ring-seed-tls";

/// The flags, in the order of the help text.
pub(in crate::cli) fn flags() -> [Arg; 6] {
    let flag = |name: &'static str, value: &'static str| {
        Arg::new(name).long(name).value_name(value).conflicts_with_all(["remove", "component"])
    };
    let list = |name: &'static str, value: &'static str| flag(name, value).action(ArgAction::Append);
    let unit = DatabaseTraits::of(Capabilities::RING).terms.replicated_unit;
    [
        list(DATACENTER, "NAME").help(
            "Another datacenter of the same ring. Repeat it for each. All --ring-* flags are stored in the policy \
             ConfigMap and replace the earlier ones, so they need --all or that ConfigMap in the input",
        ),
        list(SEED, "HOST").help(
            "The DNS name or address of a node in another datacenter, whose ring a new cluster joins. Repeat it for \
             each. Default with --adopt: the container's seeds outside its StatefulSet",
        ),
        flag(CLUSTER_NAME, "NAME").help(
            "The ring's cluster name, which gets no suffix. Default with --ring-seed: the container's cluster name",
        ),
        list(PEER_CIDR, "CIDR").help(
            "An address range of the other datacenters. Repeat it for each. If a NetworkPolicy in the input restricts \
             the pods, another is added that admits these ranges",
        ),
        list(EXCLUDE, "NAME")
            .help(format!("A {unit} that is deliberately not replicated to this datacenter. Repeat it for each")),
        flag(SEED_TLS, "BOOL")
            .value_parser(value_parser!(bool))
            .help("Whether the seeds' client port uses TLS. Default: as this cluster's own"),
    ]
}

/// What the flags say, if any is given. `matches` are those of `pilot inject`.
pub(super) fn read(matches: &ArgMatches) -> Option<Ring> {
    let list =
        |name: &str| -> Vec<String> { matches.get_many::<String>(name).into_iter().flatten().cloned().collect() };
    let mut ring = Ring::default();
    ring.cluster_name = matches.get_one::<String>(CLUSTER_NAME).cloned();
    ring.seeds = list(SEED);
    ring.datacenters = list(DATACENTER);
    ring.peer_cidrs = list(PEER_CIDR);
    ring.excluded = list(EXCLUDE);
    ring.seed_tls = matches.get_one::<bool>(SEED_TLS).copied();
    if ring == Ring::default() { None } else { Some(ring) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;
    use clap::CommandFactory;

    fn parse(flags: &str) -> Result<Option<Ring>, clap::Error> {
        let line = format!("pilot inject -f - --image pilot:1 {flags}");
        let matches = Cli::command().try_get_matches_from(line.split_whitespace())?;
        Ok(matches.subcommand_matches("inject").and_then(read))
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
