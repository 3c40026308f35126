//! This datacenter's replicas of `system_auth`, `system_distributed` and `system_traces`.
//!
//! Logins read `system_auth` at `LOCAL_QUORUM`, and those of `cassandra` at `QUORUM`. A new replica is empty, so the factor grows by
//! one at a time, and the roles are copied after each step: then every quorum has a replica with the roles. It never exceeds the
//! number of members.
//!
//! Cassandra accepts an entry only for a datacenter that has a node, and until then no role can log in to that node. So the first
//! step goes through a seed.

use super::settings::Ring;
use super::view::View;
use super::{role, seeds};
use crate::cql::{self, rows};
use crate::error_text::shown;
use crate::mutex::locked;
use crate::quote::name;
use crate::replication::{self, AUTH, Replication, SYSTEM};
use crate::roles::{COPIES, settled};
use crate::rows::Keyspace;
use crate::wire::{Connection, CqlError, access};
use crate::{Cassandra, Run, Settings, notes, removal};
use anyhow::{Context, Error, anyhow};
use driver_core::credentials::Credentials;
use protocol::database::RingStatus;
use protocol::datacenter::{RingProblem, RingProblemKind};
use scylla_cql::frame::types::Consistency;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

const AGAIN: Duration = Duration::from_secs(2);
const WITHIN: Duration = Duration::from_secs(90);
/// Failures are reported after this many in a row. The first ones are expected while gossip spreads.
const QUIET_FAILURES: u32 = 10;

async fn read(connection: &mut Connection, keyspace: &str) -> Result<Keyspace, CqlError> {
    let found = cql::keyspaces(connection).await?.into_iter().find(|found| found.name == keyspace);
    found.ok_or(CqlError::Unexpected("the keyspace does not exist"))
}

/// Sets one datacenter's factor in a keyspace, or drops its entry, and checks that the other entries are as before.
pub(crate) async fn set_factor(
    connection: &mut Connection,
    keyspace: &str,
    datacenter: &str,
    factor: Option<u32>,
) -> Result<(), CqlError> {
    let before = read(connection, keyspace).await?;
    let Replication::PerDatacenter(mut factors) = Replication::of(&before) else {
        return Err(CqlError::Refused(format!("{keyspace} must use NetworkTopologyStrategy")));
    };
    if factors.get(datacenter).copied() == factor {
        return Ok(());
    }
    let statement = match factor {
        Some(factor) => {
            factors.insert(datacenter.to_owned(), factor);
            replication::with_factor(&before, datacenter, factor)
        }
        None => {
            factors.remove(datacenter);
            replication::without(&before, datacenter)
        }
    };
    let statement = statement.ok_or_else(|| CqlError::Refused(format!("{keyspace} has no replicas elsewhere")))?;
    connection.run(&statement).await?;
    if Replication::of(&read(connection, keyspace).await?) != Replication::PerDatacenter(factors) {
        return Err(CqlError::Refused(format!("the replication of {keyspace} was changed concurrently: check it")));
    }
    Ok(())
}

/// Brings all roles and permissions to every replica, or fails. A read at `ALL` returns only after it has repaired them.
pub(crate) async fn copy_roles(connection: &mut Connection) -> Result<(), CqlError> {
    let tables = format!("SELECT table_name FROM system_schema.tables WHERE keyspace_name = '{AUTH}'");
    let tables = rows::<(String,)>(connection, &tables).await?;
    for (table,) in tables {
        // Only the columns that are selected are repaired.
        connection.rows_at(Consistency::All, &format!("SELECT * FROM {AUTH}.{}", name(&table))).await?;
    }
    Ok(())
}

/// One step for the system keyspaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    /// Through a seed: give this datacenter its first replica.
    Enter,
    /// Copy the roles, and raise this datacenter's entries to this factor.
    Raise(u32),
    /// Copy the roles to the replicas that exist.
    Copy,
    /// While there is no other datacenter: record that the pilots' role is this cluster's.
    Mark,
}

/// The step that is due on a member that answers. `copied` is the factor for which it has copied the roles.
///
/// Only the first member changes entries. A factor that was lowered stays: its user may want fewer members.
fn due(view: &View, is_first: bool, copied: Option<u32>, is_settled: bool) -> Option<Step> {
    let auth = Replication::of(view.keyspaces.iter().find(|keyspace| keyspace.name == AUTH)?);
    let Replication::PerDatacenter(factors) = auth else { return None };
    let factor = factors.get(&view.own).copied().unwrap_or(0);
    if copied.is_some_and(|copied| copied > factor) {
        return None;
    }
    let wanted = if view.local().count() < COPIES { 1 } else { u32::try_from(COPIES).ok()? };
    if is_first && factor < wanted && (factor == 0 || is_settled) {
        return Some(Step::Raise(factor + 1));
    }
    if factor == 0 || copied == Some(factor) {
        return None;
    }
    Some(if is_first { Step::Raise(factor.min(wanted)) } else { Step::Copy })
}

/// The other datacenters' factors in `system_auth`.
fn foreign_factors(view: &View) -> BTreeMap<String, u32> {
    let auth = view.keyspaces.iter().find(|keyspace| keyspace.name == AUTH).map(Replication::of);
    let Some(Replication::PerDatacenter(mut factors)) = auth else { return BTreeMap::new() };
    factors.remove(&view.own);
    factors
}

/// How many settling periods this datacenter waits before it raises its entries.
///
/// Of two simultaneous `ALTER`s one undoes the other, and all pilots see the ring settle at the same moment. So the datacenters that
/// may want more replicas take turns in order of name.
fn turn(view: &View) -> u32 {
    let factors = foreign_factors(view);
    let full = u32::try_from(COPIES).unwrap_or(u32::MAX);
    let mut turn = 1;
    for (datacenter, extent) in view.extents() {
        let may_raise = extent.nodes >= full && factors.get(&datacenter).is_none_or(|factor| *factor < full);
        turn += u32::from(datacenter < view.own && may_raise);
    }
    turn
}

/// What one probe leaves for the next.
#[derive(Default)]
pub(crate) struct Watch {
    task: Option<JoinHandle<anyhow::Result<Step>>>,
    tried: Option<Instant>,
    /// Since when all nodes of all datacenters are up and keep their tokens, and `foreign_factors` is unchanged.
    steady_since: Option<Instant>,
    foreign_factors: BTreeMap<String, u32>,
    failures: u32,
    marked: bool,
}

impl Cassandra {
    /// Takes one step beside the probes, if one is due. `view` is `None` if the database refuses the pilot's login.
    pub(crate) async fn keep_system_keyspaces(
        &self,
        watch: &mut Watch,
        at: SocketAddr,
        view: Option<&View>,
        host_id: Option<&str>,
    ) {
        if let Some(task) = watch.task.take_if(|task| task.is_finished()) {
            let result = task.await.unwrap_or_else(|error| Err(error.into()));
            self.take_result(watch, result);
        }
        let is_steady = view.is_some_and(|view| {
            view.nodes.iter().all(|node| node.status == RingStatus::Normal && !node.moving && node.up == Some(true))
        });
        if let Some(factors) = view.map(foreign_factors)
            && factors != watch.foreign_factors
        {
            watch.foreign_factors = factors;
            watch.steady_since = None;
        }
        if is_steady {
            watch.steady_since.get_or_insert_with(Instant::now);
        } else {
            watch.steady_since = None;
        }
        if watch.task.is_some() || watch.tried.is_some_and(|at| at.elapsed() < AGAIN) {
            return;
        }
        let Some(step) = self.next_step(watch, view, host_id) else {
            if view.is_some() {
                watch.failures = 0;
                self.set_problem(None);
            }
            return;
        };
        watch.tried = Some(Instant::now());
        let keeper =
            Keeper { settings: self.settings.clone(), ring: self.ring_settings(), superuser: self.superuser(), at };
        watch.task = Some(tokio::spawn(async move {
            match timeout(WITHIN, keeper.take(step)).await {
                Ok(result) => result.map(|()| step),
                Err(_) => Err(anyhow!("timed out waiting for Cassandra")),
            }
        }));
    }

    fn take_result(&self, watch: &mut Watch, result: anyhow::Result<Step>) {
        match result {
            Ok(step) => {
                tracing::debug!(?step, "finished a step for the system keyspaces");
                watch.marked |= step == Step::Mark;
                watch.failures = 0;
                self.set_problem(None);
            }
            Err(error) => {
                watch.failures = watch.failures.saturating_add(1);
                if watch.failures < QUIET_FAILURES {
                    return;
                }
                let why = shown(error);
                let message = format!("cannot replicate the system keyspaces here, which needs all nodes up: {why}");
                let problem = Some(RingProblem::new(RingProblemKind::SystemKeyspaces, message));
                let mut reported = locked(&self.datacenters.problem);
                if *reported != problem {
                    tracing::warn!(%why, "cannot replicate the system keyspaces to this datacenter");
                    *reported = problem;
                }
            }
        }
    }

    fn next_step(&self, watch: &Watch, view: Option<&View>, host_id: Option<&str>) -> Option<Step> {
        let section = self.ring_section();
        let has_seeds = section.as_ref().is_some_and(|ring| !ring.seeds.is_empty());
        let has_passwords = self.settings.credentials.is_some();
        let may_alter = if has_passwords { self.superuser().is_some() } else { has_seeds };
        let has_others = view.is_some_and(View::has_others);
        // An adopted datacenter keeps the replication that its user chose.
        if !may_alter || self.settings.run == Run::EntryPoint || (section.is_none() && !has_others) {
            return None;
        }
        let copied = notes::read(&self.settings.volume, notes::ROLES).ok()?;
        if removal::is_noted(&self.settings) {
            // The removal lowers the entries. Without this note they are raised again if it is cancelled.
            if copied.is_some()
                && let Err(error) = driver_core::notes::remove(&self.settings.volume, notes::ROLES)
            {
                tracing::debug!(%error, "cannot remove the note about system_auth");
            }
            return None;
        }
        let Some(view) = view else {
            return if has_seeds && copied.is_none() { Some(Step::Enter) } else { None };
        };
        if !has_seeds && !has_others {
            return if watch.marked { None } else { Some(Step::Mark) };
        }
        if view.schema_agreed() != Some(true) {
            // An `ALTER` from an older schema would undo a change to another datacenter's entry.
            return None;
        }
        let is_settled = watch.steady_since?.elapsed() >= settled(self.settings.timing) * turn(view);
        let is_first = view.local().next().is_some_and(|node| Some(node.identity.as_str()) == host_id);
        due(view, is_first, copied.and_then(|text| text.parse().ok()), is_settled)
    }
}

/// Takes steps as the superuser.
struct Keeper {
    settings: Settings,
    ring: Ring,
    superuser: Option<PathBuf>,
    at: SocketAddr,
}

impl Keeper {
    async fn take(&self, step: Step) -> anyhow::Result<()> {
        let superuser = self.superuser.as_deref().map(Credentials::read).transpose().map_err(Error::msg)?;
        let noted = notes::read(&self.settings.volume, notes::DATA_CENTER)?;
        let datacenter = noted.context("this member's datacenter is not recorded on its volume")?;
        let mut connection = if step == Step::Enter {
            let addresses = seeds::resolve(self.ring.seeds.clone(), self.at.ip()).await;
            seeds::connect(&self.settings, &self.ring, &addresses, superuser).await?.1
        } else {
            let opened = Connection::open_as(self.at, access(&self.settings, true), superuser).await;
            opened.map_err(Error::msg)?
        };
        let at_least = match step {
            Step::Mark => return self.mark(&mut connection, &datacenter).await.map_err(Error::msg),
            Step::Copy => 0,
            Step::Enter => 1,
            Step::Raise(factor) => factor,
        };
        let factor = raise(&mut connection, &datacenter, at_least).await.map_err(Error::msg)?;
        notes::write(&self.settings.volume, notes::ROLES, &factor.to_string()).map_err(Error::msg)
    }

    async fn mark(&self, connection: &mut Connection, datacenter: &str) -> Result<(), CqlError> {
        let Some(own) = &self.settings.credentials else { return Ok(()) };
        let own = Credentials::read(own)?;
        role::mark(connection, datacenter, &own.username).await
    }
}

/// Raises the entries that are below `at_least`. Returns the factor of `system_auth`, whose replicas then have all roles.
async fn raise(connection: &mut Connection, datacenter: &str, at_least: u32) -> Result<u32, CqlError> {
    let mut copied = Replication::of(&read(connection, AUTH).await?).factor_in(datacenter).unwrap_or(0);
    // This completes an interrupted step, and proves that all replicas are up before a quorum grows.
    copy_roles(connection).await?;
    // `system_auth` comes last, because its entry says that the step is done.
    for keyspace in SYSTEM.into_iter().rev() {
        let Replication::PerDatacenter(factors) = Replication::of(&read(connection, keyspace).await?) else { continue };
        if factors.get(datacenter).copied().unwrap_or(0) >= at_least {
            continue;
        }
        set_factor(connection, keyspace, datacenter, Some(at_least)).await?;
        tracing::info!(keyspace, datacenter, replicas = at_least, "raised this datacenter's replication factor");
        if keyspace == AUTH {
            copy_roles(connection).await?;
            copied = at_least;
        }
    }
    Ok(copied)
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{keyspace, view};
    use super::*;

    /// A datacenter of this many members, with this factor in `system_auth`.
    fn datacenter(members: usize, factor: &str) -> View {
        let mut datacenters = vec!["dc2"; members];
        datacenters.push("dc1");
        View { keyspaces: vec![keyspace(AUTH, &[("dc1", "3"), ("dc2", factor)])], ..view(&datacenters) }
    }

    #[test]
    fn factor_grows_by_one_and_only_with_three_members() {
        assert_eq!(due(&datacenter(3, "0"), true, None, false), Some(Step::Raise(1)));
        assert_eq!(due(&datacenter(2, "1"), true, Some(1), true), None);
        assert_eq!(due(&datacenter(3, "1"), true, Some(1), false), None);
        assert_eq!(due(&datacenter(3, "1"), true, Some(1), true), Some(Step::Raise(2)));
        assert_eq!(due(&datacenter(9, "2"), true, Some(2), true), Some(Step::Raise(3)));
        assert_eq!(due(&datacenter(9, "3"), true, Some(3), true), None);
    }

    #[test]
    fn datacenters_raise_their_entries_in_turns() {
        let turn_of = |own: &str, other: &str, factor: &str| {
            let keyspaces = vec![keyspace(AUTH, &[(own, "1"), (other, factor)])];
            turn(&View { keyspaces, ..view(&[own, own, own, other, other, other]) })
        };
        assert_eq!([turn_of("dc1", "dc2", "1"), turn_of("dc2", "dc1", "1")], [1, 2]);
        assert_eq!([turn_of("dc2", "dc1", "2"), turn_of("dc2", "dc1", "3")], [2, 1]);
    }

    #[test]
    fn other_members_only_copy() {
        assert_eq!(due(&datacenter(3, "0"), false, None, true), None);
        assert_eq!(due(&datacenter(3, "2"), false, Some(1), true), Some(Step::Copy));
        assert_eq!(due(&datacenter(3, "2"), false, Some(2), true), None);
    }

    #[test]
    fn lowered_factor_stays_and_interrupted_step_is_finished() {
        assert_eq!(due(&datacenter(3, "1"), true, Some(3), true), None);
        assert_eq!(due(&datacenter(3, "3"), true, Some(2), true), Some(Step::Raise(3)));
    }
}
