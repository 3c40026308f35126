//! Reports a pilot that finds no peer although others are running. Without gossip, each has to say so itself.

use super::Pilot;
use policies::plan::{Reason, Rule, Verdict};
use protocol::time::Timestamp;
use std::net::SocketAddr;
use std::time::Duration;

/// Longer than cluster DNS caches a missing name, which is 30 seconds by default.
const REPORT_AFTER: Duration = Duration::from_secs(45);
/// Keeps the report among the latest decisions.
const REPEAT_EVERY: Duration = Duration::from_mins(5);

#[derive(Debug, Clone)]
pub(super) struct Discovery {
    /// The DNS name and port under which peers are looked up.
    seed: Option<String>,
    /// As coordinator, this pilot has read another running pod with a pilot.
    pub(super) others_run: bool,
    report_at: Option<Timestamp>,
}

impl Discovery {
    pub(super) fn new(seeds: &[String]) -> Self {
        let seed = seeds.iter().find(|seed| seed.parse::<SocketAddr>().is_err());
        Self { seed: seed.cloned(), others_run: false, report_at: None }
    }
}

impl Pilot {
    pub(super) fn check_discovery(&mut self, now: Timestamp) {
        let Some(seed) = &self.discovery.seed else { return };
        let others_run = match self.leadership {
            Some(_) => self.discovery.others_run,
            None => self.election.holder().is_some_and(|holder| holder.name != self.setup.id.name),
        };
        if !others_run || !self.view.peers.is_empty() {
            self.discovery.report_at = None;
            return;
        }
        if now < *self.discovery.report_at.get_or_insert(now.plus(REPORT_AFTER)) {
            return;
        }
        self.discovery.report_at = Some(now.plus(REPEAT_EVERY));
        // The seed is the name of the Service, or that of a pod below it.
        let mut labels = seed.split(['.', ':']);
        let is_pod = |label: &str| {
            label.rsplit_once('-').is_some_and(|(set, n)| self.own().set().starts_with(set) && n.parse::<u32>().is_ok())
        };
        let service = labels.find(|label| !is_pod(label)).unwrap_or(seed);
        let fact = format!(
            "other pilots are running, but none was found through {seed}. Service {service} must select their pods and have \
             `clusterIP: None` and `publishNotReadyAddresses: true`. If it does, check that no NetworkPolicy blocks that \
             UDP port and that all pods mount the same mesh key"
        );
        let reason =
            Reason { verdict: Verdict::Refuse, subject: format!("service/{service}"), rule: Rule::PeerDiscovery, fact };
        self.tell(now, self.durable.floor, vec![reason]);
    }
}
