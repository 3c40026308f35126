//! Where a task finds the other members.

use crate::endpoint;
use crate::launch::{Launch, SEEDS};
use crate::wire::Endpoint;
use bootstrap::database::mongodb::PORT;
use std::fs;
use std::net::IpAddr;

/// The other members' addresses at the last start, and the name of the headless Service in case they have all moved.
pub(super) fn seeds(launch: &Launch) -> Vec<Endpoint> {
    let text = fs::read_to_string(launch.config.join(SEEDS)).unwrap_or_default();
    let mut seeds: Vec<Endpoint> = text.lines().filter_map(|line| line.parse::<IpAddr>().ok()).map(endpoint).collect();
    seeds.extend(launch.domain.iter().map(|domain| Endpoint::Host(format!("{domain}:{PORT}"))));
    seeds
}
