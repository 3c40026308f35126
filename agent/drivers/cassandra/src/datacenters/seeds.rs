//! The seeds in other datacenters. The pilot resolves them, so that no start of Cassandra depends on DNS.

use super::settings::Ring;
use super::view::View;
use crate::mutex::locked;
use crate::wire::{Access, Connection, CqlError, access};
use crate::{Cassandra, Settings, notes, tools};
use anyhow::{Context, bail};
use driver_core::credentials::Credentials;
use driver_core::{Driver, StartContext, StartKind, ToolRunner};
use futures_util::future::join_all;
use protocol::datacenter::{RingProblem, RingProblemKind};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

const RESOLVE_WITHIN: Duration = Duration::from_secs(6);
const RESOLVE_EVERY: Duration = Duration::from_secs(30);
const CONNECT_WITHIN: Duration = Duration::from_secs(5);
/// The most addresses that are taken from one name. A headless Service has one for each pod.
const MOST_PER_NAME: usize = 5;

/// The addresses of the names that resolve in time, without `own` and those of another IP version.
pub(super) async fn resolve(names: Vec<String>, own: IpAddr) -> Vec<IpAddr> {
    let mut found = BTreeSet::new();
    for addresses in join_all(names.into_iter().map(look_up)).await {
        let usable = addresses.into_iter().filter(|address| *address != own && address.is_ipv4() == own.is_ipv4());
        found.extend(usable.take(MOST_PER_NAME));
    }
    found.into_iter().collect()
}

async fn look_up(name: String) -> BTreeSet<IpAddr> {
    match timeout(RESOLVE_WITHIN, tokio::net::lookup_host((name.clone(), 0_u16))).await {
        Ok(Ok(addresses)) => return addresses.map(|address| address.ip()).collect(),
        Ok(Err(error)) => tracing::debug!(seed = %name, %error, "cannot resolve a name in ring.seeds"),
        Err(_) => tracing::debug!(seed = %name, "timed out resolving a name in ring.seeds"),
    }
    BTreeSet::new()
}

fn seed_access<'a>(settings: &'a Settings, ring: &Ring) -> anyhow::Result<Access<'a>> {
    let own = access(settings, false);
    match ring.seed_tls {
        None => Ok(own),
        Some(false) => Ok(Access { tls: None, ..own }),
        Some(true) => {
            let internode = settings.tls.internode.as_ref().map(|internode| internode.secret.as_path());
            let secret = own
                .tls
                .or(internode)
                .context("ring.seedTls needs a CA: set tls.client.secret or tls.internode.secret")?;
            Ok(Access { tls: Some(secret), plain_will_do: false, ..own })
        }
    }
}

/// Logs in to the first seed that answers, and returns its address too.
pub(super) async fn connect(
    settings: &Settings,
    ring: &Ring,
    seeds: &[IpAddr],
    role: Option<Credentials>,
) -> anyhow::Result<(SocketAddr, Connection)> {
    if seeds.is_empty() {
        bail!("ring.seeds resolves to no address of another node: check {}", ring.seeds.join(", "));
    }
    let access = seed_access(settings, ring)?;
    let mut remedy =
        "no seed answers: check ring.seeds, ring.peerCidrs, ring.seedTls and the route to their client port";
    let mut failures = Vec::new();
    for seed in seeds {
        let address = SocketAddr::new(*seed, settings.ports.native);
        let Ok(opened) = timeout(CONNECT_WITHIN, Connection::open_as(address, access, role.clone())).await else {
            failures.push(format!("{address}: timed out"));
            continue;
        };
        let error = match opened {
            Ok(connection) => return Ok((address, connection)),
            Err(error) => error,
        };
        if matches!(error, CqlError::NoRole) {
            bail!("the ring requires passwords: set the pilots' credentials and a superuser of the ring");
        }
        if matches!(error, CqlError::NotLetIn(_)) {
            remedy = "the seeds refuse the superuser: its Secret must hold an existing superuser of the ring";
        }
        failures.push(format!("{address}: {error}"));
    }
    bail!("{remedy} [{}]", failures.join("; "))
}

/// The problem, if a running cluster has seeds and no other datacenter.
pub(super) fn ignored(view: &View, ring: &Ring) -> Option<RingProblem> {
    if ring.seeds.is_empty() || view.has_others() {
        return None;
    }
    let message = "ring.seeds is ignored, because this ring has no other datacenter: remove it. Only a new cluster can join a ring";
    Some(RingProblem::new(RingProblemKind::SeedsIgnored, message))
}

/// The periodic lookup.
#[derive(Default)]
pub(super) struct Watch {
    addresses: Vec<IpAddr>,
    looked_up: Option<Instant>,
    lookup: Option<JoinHandle<Vec<IpAddr>>>,
    /// The addresses that were last loaded because no foreign node was reachable.
    loaded: Vec<IpAddr>,
    reload: Option<JoinHandle<bool>>,
}

impl Cassandra {
    /// Resolves the seeds now, and keeps the result.
    pub(super) async fn resolve_seeds(&self, ring: &Ring, own: IpAddr) -> Vec<IpAddr> {
        let addresses = resolve(ring.seeds.clone(), own).await;
        locked(&self.datacenters.seeds).addresses.clone_from(&addresses);
        addresses
    }

    /// Adds the addresses that the seeds last resolved to, if this member's ring has another datacenter.
    ///
    /// Otherwise they belong to another ring. Gossip would merge the two if they have the same name, with their schemas and roles.
    pub(crate) fn with_foreign_seeds(&self, context: &StartContext) -> StartContext {
        let mut context = context.clone();
        if self.shares_ring() {
            context.seeds.extend(locked(&self.datacenters.seeds).addresses.iter().copied());
        }
        context
    }

    fn shares_ring(&self) -> bool {
        notes::read(&self.settings.volume, notes::SHARED_RING).is_ok_and(|note| note.is_some())
    }

    fn note_other_datacenters(&self, view: &View) {
        let volume = &self.settings.volume;
        let has_others = view.has_others();
        if self.shares_ring() == has_others {
            return;
        }
        let result = if has_others {
            notes::write(volume, notes::SHARED_RING, "true").map_err(|error| error.to_string())
        } else {
            driver_core::notes::remove(volume, notes::SHARED_RING).map_err(|error| error.to_string())
        };
        if let Err(error) = result {
            tracing::debug!(%error, "cannot record whether the ring has another datacenter");
        }
    }

    /// Resolves the seeds beside the probes. If all foreign nodes are down, they may have moved, so the database gets the new seeds.
    pub(crate) async fn follow_seeds(&self, view: &View, own: IpAddr, runner: &Arc<dyn ToolRunner>) {
        self.note_other_datacenters(view);
        let lookup = locked(&self.datacenters.seeds).lookup.take_if(|task| task.is_finished());
        if let Some(lookup) = lookup {
            let addresses = lookup.await.unwrap_or_default();
            locked(&self.datacenters.seeds).addresses = addresses;
            if view.has_others() && view.foreign().all(|node| node.up == Some(false)) {
                self.load_seeds(view, own, runner).await;
            }
        }
        let names = self.ring_settings().seeds;
        let mut watch = locked(&self.datacenters.seeds);
        if names.is_empty() {
            watch.addresses.clear();
        } else if watch.lookup.is_none() && watch.looked_up.is_none_or(|at| at.elapsed() >= RESOLVE_EVERY) {
            watch.looked_up = Some(Instant::now());
            watch.lookup = Some(tokio::spawn(resolve(names, own)));
        }
    }

    async fn load_seeds(&self, view: &View, own: IpAddr, runner: &Arc<dyn ToolRunner>) {
        let reload = locked(&self.datacenters.seeds).reload.take_if(|task| task.is_finished());
        if let Some(reload) = reload
            && !reload.await.unwrap_or(false)
        {
            locked(&self.datacenters.seeds).loaded.clear();
        }
        // Only the address and the seeds of this context are used.
        let context = StartContext {
            kind: StartKind::Return,
            cluster_name: view.cluster_name.clone(),
            address: own,
            seeds: view.local().filter_map(|node| node.address).collect(),
            data_center: view.own.clone(),
            rack: String::new(),
            racks: BTreeSet::new(),
            replaces: None,
        };
        let Ok(program) = self.reload_seeds(&context) else { return };
        let mut watch = locked(&self.datacenters.seeds);
        let are_known = watch.addresses.iter().all(|seed| view.nodes.iter().any(|node| node.address == Some(*seed)));
        if are_known || watch.reload.is_some() || watch.loaded == watch.addresses {
            return;
        }
        tracing::info!(seeds = ?watch.addresses, "no node of another datacenter is reachable: loading their new seeds");
        watch.loaded = watch.addresses.clone();
        let runner = Arc::clone(runner);
        watch.reload = Some(tokio::spawn(async move {
            runner.run(&program, tools::LOOK_TIMEOUT).await.is_ok_and(|outcome| outcome.code == Some(0))
        }));
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::view;
    use super::*;
    use crate::Run;

    #[tokio::test]
    async fn seeds_never_merge_two_rings() {
        let folder = tempfile::tempdir().unwrap();
        let cassandra = Cassandra::new(Settings::new(Run::EntryPoint, folder.path().into(), folder.path().into()));
        let ring = Ring { seeds: vec!["10.8.0.1".to_owned()], ..Ring::default() };
        let context = StartContext::example(StartKind::Return, &[]);
        cassandra.resolve_seeds(&ring, context.address).await;
        assert!(cassandra.with_foreign_seeds(&context).seeds.is_empty());
        let shared = view(&["dc2", "dc1"]);
        let alone = view(&["dc2"]);
        cassandra.note_other_datacenters(&shared);
        assert_eq!(cassandra.with_foreign_seeds(&context).seeds.len(), 1);
        cassandra.note_other_datacenters(&alone);
        assert!(cassandra.with_foreign_seeds(&context).seeds.is_empty());
        assert!(ignored(&shared, &ring).is_none() && ignored(&alone, &Ring::default()).is_none());
        assert_eq!(ignored(&alone, &ring).unwrap().kind, RingProblemKind::SeedsIgnored);
    }

    #[tokio::test]
    async fn member_is_never_its_own_foreign_seed() {
        let names = ["10.0.0.2", "10.0.0.1", "fd00::1", "10.0.0.1"].map(str::to_owned).to_vec();
        assert_eq!(resolve(names, [10, 0, 0, 2].into()).await, [IpAddr::from([10, 0, 0, 1])]);
    }
}
