//! What a start needs in a ring with several datacenters, above all that of the first member, which joins through a seed.

use super::admission::{self, Applicant, SHARED};
use super::settings::Ring;
use super::view::View;
use super::{name, role, seeds, system_keyspaces};
use crate::base::class_name;
use crate::cql::rows;
use crate::facts::{Heartbeats, see};
use crate::mutex::locked;
use crate::tls::{self, PlainText};
use crate::wire::{Connection, CqlError, access};
use crate::{Cassandra, MEMBER_ANSWERS_WITHIN, Run, node, unfinished_join, yaml};
use anyhow::{Context, Error, anyhow, bail};
use driver_core::credentials::Credentials;
use driver_core::{StartContext, StartKind, ToolRunner, UpgradeDriver};
use protocol::datacenter::{RingProblem, RingProblemKind};
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The limit for all checks through a seed.
const CHECK_WITHIN: Duration = Duration::from_secs(90);
/// A node that refuses plain text does so at once.
const PLAIN_WITHIN: Duration = Duration::from_secs(1);
/// How long a returning member waits for its foreign seeds to resolve. It starts without them.
const RETURN_WAITS: Duration = Duration::from_secs(2);
/// The number of seeds that the first member starts with.
const FIRST_SEEDS: usize = 3;
const STORAGE_MODE: &str = "storage_compatibility_mode";

/// What a start needs besides its [`StartContext`].
#[derive(Default)]
pub(super) struct StartOptions {
    /// The foreign nodes whose schema a bootstrap does not wait for.
    lagging: Vec<IpAddr>,
    /// The JVM options that a replacement needs because a datacenter is unreachable.
    pub(super) isolation: Vec<&'static str>,
}

/// How the first member joins a ring that admits it.
struct Admitted {
    seeds: Vec<IpAddr>,
    options: StartOptions,
}

/// The roles of a cluster with passwords.
struct Roles {
    pilots: Credentials,
    superuser: Credentials,
}

/// The ring as the node at the other end sees it. One reading does not show which nodes are up.
async fn survey(node: &mut node::Node) -> Result<View, CqlError> {
    let rows = node.look().await?;
    let mut seen = see(&rows, Duration::ZERO, &mut Heartbeats::default());
    Ok(View::split(&rows, node.labels(), None, &mut seen))
}

/// The nodes outside `own` that gossip another schema version than the surveyed node.
///
/// A bootstrap waits for every version in gossip, and fails if only unreachable nodes have one.
fn lagging(view: &View, own: &str) -> Vec<IpAddr> {
    let differing = view.nodes.iter().filter(|node| node.schema.is_some() && node.schema != view.schema);
    differing.filter(|node| !node.is_local(own)).filter_map(|node| node.address).collect()
}

/// A setting of the node at the other end. `None` if it is not set, or unknown to that version.
async fn ring_setting(connection: &mut Connection, setting: &str) -> anyhow::Result<Option<String>> {
    // Cassandra 5.0 lists a class that takes parameters under the second name.
    for key in [setting.to_owned(), format!("{setting}.class_name")] {
        let statement = format!("SELECT value FROM system_views.settings WHERE name = '{key}'");
        let found = rows::<(Option<String>,)>(connection, &statement).await;
        let mut found = found.map_err(|error| anyhow!("cannot read the ring's {setting}: {error}"))?;
        if let Some((value,)) = found.pop() {
            return Ok(value);
        }
    }
    Ok(None)
}

/// The storage port of the node at the other end.
async fn ring_storage_port(connection: &mut Connection) -> anyhow::Result<Option<i32>> {
    let statement = "SELECT broadcast_port FROM system.local WHERE key = 'local'";
    let found = rows::<(Option<i32>,)>(connection, statement).await;
    let mut found = found.map_err(|error| anyhow!("cannot read the ring's storage port: {error}"))?;
    Ok(found.pop().and_then(|(port,)| port))
}

/// The foreign nodes that the first member starts with: the seed that has answered, then the other `resolved` ones, then any.
fn first_seeds(view: &View, own: &str, answered: IpAddr, resolved: &[IpAddr]) -> Vec<IpAddr> {
    let foreign = view.nodes.iter().filter(|node| !node.is_local(own));
    let mut addresses: Vec<IpAddr> = foreign.filter_map(|node| node.address).collect();
    addresses.sort_by_key(|address| (*address != answered, !resolved.contains(address)));
    addresses.truncate(FIRST_SEEDS);
    addresses
}

impl Cassandra {
    /// Gives a start its cluster name and foreign seeds. The first member of a cluster with `ring.seeds` becomes a joiner.
    ///
    /// # Errors
    /// If the member must not start yet. The message has the remedy.
    pub(crate) async fn in_ring(
        &self,
        mut context: StartContext,
        tools: &Arc<dyn ToolRunner>,
    ) -> anyhow::Result<StartContext> {
        let section = self.ring_section();
        if context.kind == StartKind::Found
            && let Some(error) = self.section_error()
        {
            // It might initialize a ring of its own, or take the wrong name.
            bail!(error);
        }
        self.set_start_options(StartOptions::default());
        let has_section = section.is_some();
        let ring = section.unwrap_or_default();

        let mut options = StartOptions::default();
        let mut wanted = ring.cluster_name.clone().unwrap_or_else(|| context.cluster_name.clone());
        if context.kind == StartKind::Join {
            match self.survey_members(&context, &wanted).await {
                Some(view) => {
                    options = self.joiner_options(&context, &view).await?;
                    name::check_joiner(&self.settings, &view.cluster_name)?;
                    wanted = view.cluster_name;
                }
                None if has_section => bail!("cannot join yet: no member reported the cluster name"),
                None => {}
            }
        }
        context.cluster_name = self.name_for_start(wanted, &context.cluster_name)?;

        if ring.seeds.is_empty() {
            self.set_problem(None);
            self.set_start_options(options);
            return Ok(context);
        }
        match context.kind {
            StartKind::Found => {
                let admitted = self.join_first(&context, &ring, tools).await?;
                context.kind = StartKind::Join;
                context.seeds = admitted.seeds;
                context.racks = BTreeSet::from([context.rack.clone()]);
                options = admitted.options;
            }
            StartKind::Return => {
                if timeout(RETURN_WAITS, self.resolve_seeds(&ring, context.address)).await.is_err() {
                    tracing::warn!("starting before ring.seeds has resolved");
                }
                context = self.with_foreign_seeds(&context);
            }
            StartKind::Join | StartKind::Adopt => {}
        }
        self.set_start_options(options);
        Ok(context)
    }

    fn set_start_options(&self, options: StartOptions) {
        *locked(&self.datacenters.next_start) = options;
    }

    /// The options of a member that joins a datacenter which has members. `view` is that of one of them.
    async fn joiner_options(&self, context: &StartContext, view: &View) -> anyhow::Result<StartOptions> {
        let mut options = StartOptions { lagging: lagging(view, &view.own), isolation: Vec::new() };
        if context.replaces.is_some() && view.has_others() {
            options.isolation = self.replacement_options(context).await?;
        }
        Ok(options)
    }

    fn name_for_start(&self, wanted: String, generated: &str) -> anyhow::Result<String> {
        if self.settings.run == Run::EntryPoint {
            // The container's own variables set the name, so this one is only compared.
            return Ok(wanted);
        }
        name::for_start(&self.settings.volume, &wanted, generated)
    }

    /// The JVM option that keeps the next bootstrap from waiting for the schema of unreachable foreign nodes.
    pub(crate) fn schema_check_option(&self) -> Option<String> {
        let options = locked(&self.datacenters.next_start);
        let addresses: Vec<String> = options.lagging.iter().map(ToString::to_string).collect();
        if addresses.is_empty() {
            return None;
        }
        Some(format!("-Dcassandra.skip_schema_check_for_endpoints={}", addresses.join(",")))
    }

    /// Records the running member's cluster name, because its data may be older than that note.
    pub(crate) fn note_cluster_name(&self, view: &View) {
        if let Err(error) = name::record(&self.settings.volume, &view.cluster_name) {
            tracing::warn!(%error, "cannot record the cluster name on the volume");
        }
    }

    async fn survey_members(&self, context: &StartContext, wanted: &str) -> Option<View> {
        let members: Vec<IpAddr> = context.seeds.iter().copied().filter(|seed| *seed != context.address).collect();
        // An adopted member has a name of its own, and may broadcast another address than its pod's.
        let is_adopted = self.settings.run == Run::EntryPoint;
        for member in members.iter().copied() {
            let address = SocketAddr::new(member, self.settings.ports.native);
            let surveyed = async { survey(&mut node::Node::open(address, access(&self.settings, false)).await?).await };
            match timeout(MEMBER_ANSWERS_WITHIN, surveyed).await {
                Ok(Ok(view)) if is_adopted || name::is_own_ring(&view, wanted, &members) => return Some(view),
                Ok(Ok(_)) => tracing::warn!(%member, "ignoring this address, because another cluster answers at it"),
                Ok(Err(error)) => tracing::debug!(%member, %error, "cannot read the ring from this member"),
                Err(_) => tracing::debug!(%member, "timed out reading the ring from this member"),
            }
        }
        None
    }

    /// [`Self::admit`] with a time limit. A refusal is also reported as the ring's problem.
    async fn join_first(
        &self,
        context: &StartContext,
        ring: &Ring,
        tools: &Arc<dyn ToolRunner>,
    ) -> anyhow::Result<Admitted> {
        let admitted = match timeout(CHECK_WITHIN, self.admit(context, ring, tools)).await {
            Ok(admitted) => admitted,
            Err(_) => Err(anyhow!("the seeds did not answer in time: check ring.seeds and ring.peerCidrs")),
        };
        let admitted = admitted.context("cannot join the ring");
        let problem = match &admitted {
            Ok(_) => None,
            Err(error) => Some(RingProblem::new(RingProblemKind::JoinRefused, format!("{error:#}"))),
        };
        self.set_problem(problem);
        admitted
    }

    /// Proves through a seed that this datacenter can join, then creates the pilots' role.
    async fn admit(
        &self,
        context: &StartContext,
        ring: &Ring,
        tools: &Arc<dyn ToolRunner>,
    ) -> anyhow::Result<Admitted> {
        if self.backups.as_ref().is_some_and(|backups| backups.settings.restore_from.is_some()) {
            bail!("restoreFrom would overwrite the ring's data: remove it or ring.seeds");
        }
        let datacenter = &context.data_center;
        let roles = self.joining_roles()?;
        let superuser = roles.as_ref().map(|roles| roles.superuser.clone());
        let resolved = self.resolve_seeds(ring, context.address).await;
        let (seed, connection) = seeds::connect(&self.settings, ring, &resolved, superuser).await?;
        let mut node = node::Node::over(connection);
        let mut view = survey(&mut node).await.map_err(|error| {
            anyhow!("cannot read the ring from {seed}, which takes Cassandra 4.1 or later and a superuser: {error}")
        })?;

        let version = self.installed_version(tools).await.ok().flatten();
        let applicant =
            Applicant { ring, cluster_name: &context.cluster_name, datacenter, version: version.as_deref() };
        applicant.check_name(&view)?;
        let has_joined = self.take_out_earlier_attempt(&mut view, datacenter);
        let seeds = first_seeds(&view, datacenter, seed.ip(), &resolved);
        if has_joined {
            return Ok(Admitted { seeds, options: StartOptions::default() });
        }
        applicant.check(&view)?;
        let connection = node.connection();
        self.check_settings(connection, context).await?;
        self.check_internode(context, &seeds).await?;

        system_keyspaces::copy_roles(connection).await.map_err(|error| {
            anyhow!("the roles can only be copied while all replicas of system_auth are up: start them ({error})")
        })?;
        if let Some(Roles { pilots, superuser }) = &roles {
            role::provide_through_seed(&self.settings, ring, seed.ip(), connection, datacenter, [pilots, superuser])
                .await?;
        }
        let options = StartOptions { lagging: lagging(&view, datacenter), isolation: Vec::new() };
        Ok(Admitted { seeds, options })
    }

    /// Removes the node that an interrupted join of this member has left in the view. Returns whether it had become a member.
    fn take_out_earlier_attempt(&self, view: &mut View, datacenter: &str) -> bool {
        let place = view.nodes.iter().position(|node| {
            node.is_local(datacenter) && unfinished_join::holds_host_id(&self.settings, node.identity.as_str())
        });
        let Some(place) = place else { return false };
        let earlier = view.nodes.remove(place);
        earlier.status.is_of_a_member()
    }

    /// `None` if passwords are off.
    fn joining_roles(&self) -> anyhow::Result<Option<Roles>> {
        let Some(pilots) = &self.settings.credentials else { return Ok(None) };
        let Some(superuser) = self.superuser() else {
            bail!("passwords are on: add a Secret with an existing superuser of the ring");
        };
        let pilots = Credentials::read(pilots).map_err(Error::msg)?;
        let superuser = Credentials::read(&superuser).map_err(Error::msg)?;
        Ok(Some(Roles { pilots, superuser }))
    }

    async fn check_settings(&self, connection: &mut Connection, context: &StartContext) -> anyhow::Result<()> {
        let snitch = ring_setting(connection, "endpoint_snitch").await?;
        admission::check_snitch(snitch.as_deref().unwrap_or("unknown"))?;
        if self.settings.run == Run::EntryPoint {
            // The pilot does not know that configuration.
            return Ok(());
        }
        let file = yaml::render(&self.settings, &self.base(), context)?;
        let ours: Map<String, Value> = serde_saphyr::from_str(&file).map_err(Error::msg)?;
        for (setting, default) in SHARED {
            let theirs = ring_setting(connection, setting).await?;
            let ours = ours.get(setting).and_then(class_name);
            admission::same_class(setting, ours.unwrap_or(default), theirs.as_deref().unwrap_or(default))?;
        }
        let mode = ring_setting(connection, STORAGE_MODE).await?;
        admission::check_storage_mode(ours.get(STORAGE_MODE).and_then(Value::as_str), mode.as_deref())?;
        let port = ring_storage_port(connection).await?;
        admission::check_storage_port(self.settings.ports.storage, port)?;
        Ok(())
    }

    /// Checks that the seeds accept what this member would send them: TLS or plain text.
    async fn check_internode(&self, context: &StartContext, seeds: &[IpAddr]) -> anyhow::Result<()> {
        let joiner = StartContext { seeds: seeds.to_vec(), ..context.clone() };
        self.make_ready(&joiner).await.map_err(Error::msg)?;
        let seen_to = yaml::seen_to(&self.settings, &self.base())?;
        let sends_plain = seen_to.by_us.internode.is_none_or(|internode| internode.plain_text == PlainText::Spoken);
        if !sends_plain || seen_to.internode_by_user || self.settings.run == Run::EntryPoint {
            return Ok(());
        }
        let Some(seed) = seeds.first() else { return Ok(()) };
        if tls::refuses_plain(SocketAddr::new(*seed, self.settings.ports.storage), PLAIN_WITHIN).await {
            bail!(
                "{seed} accepts only internode TLS: set tls.internode.secret to a certificate from a CA that the ring trusts"
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::view;
    use super::*;

    #[test]
    fn bootstrap_skips_only_foreign_nodes_with_another_schema() {
        let mut view = view(&["dc2", "dc2", "dc1", "dc1"]);
        view.nodes[1].schema = Some("old".to_owned());
        view.nodes[3].schema = Some("old".to_owned());
        assert_eq!(lagging(&view, "dc2"), [IpAddr::from([10, 0, 0, 3])]);
    }
}
