//! A member's part in the removal of its datacenter.
//!
//! Cassandra refuses a decommission that leaves a datacenter with fewer nodes than a keyspace has replicas there. So our entries
//! in `system_distributed` and `system_traces` are dropped, and the one in `system_auth` is lowered. That one cannot be dropped
//! while the datacenter has a node, so the last member's decommission is forced.

use super::datacenters::system_keyspaces;
use super::replication::{self, AUTH, Replication};
use super::rows::Keyspace;
use super::settings::Settings;
use super::{Cassandra, cql, notes, unfinished_join};
use crate::datacenters::view::View;
use driver_core::AdminError;
use driver_core::credentials::Credentials;
use protocol::datacenter::Statement;
use protocol::removal::{RemovalCall, RemovalReport};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::PoisonError;
use std::time::Duration;
use tokio::time::timeout;

/// The note of a member whose datacenter is being removed.
pub(super) const BEGUN: &str = "begun";
/// The note with which the leave program passes `--force`.
pub(super) const LAST_MEMBER: &str = "last-member";

/// The role whose logins Cassandra reads at `QUORUM`, across all datacenters.
const DEFAULT_ROLE: &str = "cassandra";
/// Three changes of the schema take at most this long.
const WITHIN: Duration = Duration::from_secs(120);
/// A longer statement would not fit into gossip. It takes more than eight datacenters with the longest names.
const LONGEST_STATEMENT: usize = 680;

/// Whether this member's datacenter is being removed.
pub(super) fn is_noted(settings: &Settings) -> bool {
    notes::read(&settings.volume, notes::REMOVAL).is_ok_and(|note| note.is_some())
}

/// Who can change the system keyspaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Login {
    /// The database has no passwords.
    NotNeeded,
    /// The pilots have no superuser.
    Missing,
    /// Their superuser is [`DEFAULT_ROLE`], which may be the only one.
    DefaultRole,
    /// They have another superuser.
    Superuser,
}

/// What the removal depends on.
struct Sight<'a> {
    /// The datacenter that is removed.
    own: &'a str,
    /// The number of nodes in each datacenter that has any.
    nodes: BTreeMap<&'a str, u32>,
    keyspaces: &'a [Keyspace],
    login: Login,
}

impl<'a> Sight<'a> {
    fn new(view: &'a View, keyspaces: &'a [Keyspace], login: Login) -> Self {
        let mut nodes: BTreeMap<&str, u32> = BTreeMap::new();
        for node in &view.nodes {
            let datacenter =
                if node.is_local(&view.own) { Some(view.own.as_str()) } else { node.datacenter.as_deref() };
            if let Some(datacenter) = datacenter {
                *nodes.entry(datacenter).or_default() += 1;
            }
        }
        Self { own: &view.own, nodes, keyspaces, login }
    }

    fn nodes_in(&self, datacenter: &str) -> u32 {
        self.nodes.get(datacenter).copied().unwrap_or(0)
    }

    fn others(&self) -> impl Iterator<Item = &'a str> {
        self.nodes.keys().copied().filter(move |name| *name != self.own)
    }

    fn keyspace(&self, name: &str) -> Option<&Keyspace> {
        self.keyspaces.iter().find(|keyspace| keyspace.name == name)
    }

    /// The factors of a keyspace, if it has one for each datacenter.
    fn factors(&self, name: &str) -> Option<BTreeMap<String, u32>> {
        match Replication::of(self.keyspace(name)?) {
            Replication::PerDatacenter(factors) => Some(factors),
            Replication::Local | Replication::Simple(_) | Replication::Unknown => None,
        }
    }

    /// Whether a user keyspace has replicas here, or may have.
    fn has_user_data(&self) -> bool {
        let mut users = self.keyspaces.iter().filter(|keyspace| !replication::is_system(&keyspace.name));
        users.any(|keyspace| Replication::of(keyspace).factor_in(self.own) != Some(0))
    }

    /// What the user has to change before a member can leave.
    fn obstacle(&self) -> Option<String> {
        if self.has_user_data() {
            return Some("a keyspace has replicas in this datacenter: see `pilot datacenter check`".to_owned());
        }
        if self.login == Login::Missing {
            return Some("the pilots must change the replication of the system keyspaces: set `superuser`".to_owned());
        }
        for name in replication::SYSTEM {
            let Some(factors) = self.factors(name) else {
                return Some(format!("{name} needs NetworkTopologyStrategy: change it, then repair it"));
            };
            if !self.others().any(|other| factors.contains_key(other)) {
                return Some(format!("{name} has no replicas in another datacenter: add some, then repair it"));
            }
            // Cassandra refuses every change of a replication map that has such an entry.
            if let Some(gone) = factors.keys().find(|other| *other != self.own && self.nodes_in(other) == 0) {
                return Some(format!(
                    "{name} names datacenter {gone}, which has no nodes: run the statements that `pilot datacenter check \
                     {gone}` prints"
                ));
            }
        }
        let roles = self.factors(AUTH)?;
        if let Some(other) = self.others().find(|other| !roles.contains_key(*other)) {
            return Some(format!("{AUTH} has no replicas in datacenter {other}: add some, then repair it"));
        }
        if let Some(other) = self.others().find(|other| roles.get(*other).copied() > Some(self.nodes_in(other))) {
            return Some(format!(
                "{AUTH} has more replicas than nodes in datacenter {other}, so the roles cannot be copied to all: lower \
                 its factor there"
            ));
        }
        if self.login == Login::DefaultRole && self.locks_out_default_role() {
            return Some(format!(
                "the role {DEFAULT_ROLE} could no longer log in to run the last statement, because it needs a quorum of \
                 {AUTH} across datacenters: give {AUTH} at least two replicas elsewhere and repair it, or create \
                 another superuser and put it into the `superuser` Secret"
            ));
        }
        None
    }

    /// Whether the other datacenters alone are no quorum of the roles, while our last entry remains.
    fn locks_out_default_role(&self) -> bool {
        let factors = self.factors(AUTH).unwrap_or_default();
        let elsewhere = || factors.iter().filter(|(name, _)| name.as_str() != self.own);
        let counted = elsewhere().map(|(_, factor)| u64::from(*factor)).sum::<u64>() + 1;
        let present: u64 = elsewhere().map(|(name, factor)| u64::from(self.nodes_in(name).min(*factor))).sum();
        factors.contains_key(self.own) && present * 2 <= counted
    }

    /// Whether every replica of the roles here has a node. If not, a read at `ALL` fails.
    fn can_copy_roles(&self) -> bool {
        self.factors(AUTH).and_then(|factors| factors.get(self.own).copied()) <= Some(self.nodes_in(self.own))
    }

    /// Our entries that keep one member from leaving, each with its new factor. `None` drops the entry.
    fn changes(&self) -> Vec<(&'static str, Option<u32>)> {
        let remaining = self.nodes_in(self.own).saturating_sub(1).max(1);
        // A login needs a local quorum, and that of two replicas is both.
        let roles = if remaining == 2 { 1 } else { remaining };
        let mut changes = Vec::new();
        for name in replication::SYSTEM {
            let Some(factor) = self.factors(name).and_then(|factors| factors.get(self.own).copied()) else { continue };
            if name != AUTH {
                changes.push((name, None));
            } else if factor > remaining {
                changes.push((name, Some(roles)));
            }
        }
        changes
    }

    /// The statements for a removal by hand. Without the lowered entry, logins would fail as nodes leave.
    fn statements(&self) -> Vec<Statement> {
        let mut statements = replication::removal(self.keyspaces, self.own);
        let factor = self.factors(AUTH).and_then(|factors| factors.get(self.own).copied());
        if self.nodes_in(self.own) == 0 || factor.is_none() {
            return statements;
        }
        // The last one is that of the roles.
        let Some(mut last) = statements.pop() else { return statements };
        if factor > Some(1)
            && let Some(text) = self.keyspace(AUTH).and_then(|roles| replication::with_factor(roles, self.own, 1))
        {
            statements.push(Statement::new(AUTH, format!("{text};")));
        }
        if !last.text.is_empty() && self.locks_out_default_role() {
            last.warning = Some(format!(
                "the role {DEFAULT_ROLE} cannot log in to run this, because it needs a quorum of {AUTH}: make sure that \
                 you have another superuser BEFORE the last node leaves"
            ));
        }
        statements.push(last);
        statements
    }

    fn report(&self) -> RemovalReport {
        let mut report = RemovalReport { obstacle: self.obstacle(), ..RemovalReport::default() };
        if report.obstacle.is_some() {
            return report;
        }
        if self.login == Login::Superuser && self.locks_out_default_role() {
            report.warning = Some(format!(
                "After the last member has left, the role {DEFAULT_ROLE} cannot log in until you have run the last statement"
            ));
        }
        if !self.changes().is_empty() {
            return report;
        }
        report.ready_with = Some(self.nodes_in(self.own));
        if self.nodes_in(self.own) <= 1 {
            let statement = self.keyspace(AUTH).and_then(|roles| replication::without(roles, self.own));
            report.last_statement = statement.filter(|text| text.len() <= LONGEST_STATEMENT).map(|text| text + ";");
        }
        report
    }
}

/// The statements that take any datacenter out of the keyspaces. Its nodes are decommissioned before the last one.
pub(super) fn statements(view: &View, datacenter: &str) -> Vec<Statement> {
    Sight { own: datacenter, ..Sight::new(view, &view.keyspaces, Login::NotNeeded) }.statements()
}

/// `--force` skips Cassandra's check of every keyspace, so it is allowed only while nothing but `system_auth` would fail that.
fn note_for(report: &RemovalReport) -> &'static str {
    if matches!(report.ready_with, Some(0 | 1)) { LAST_MEMBER } else { BEGUN }
}

impl Cassandra {
    /// Brings the report and the note up to date with a probe.
    pub(super) fn follow_removal(&self, view: &View) {
        let mut noted = self.removal.lock().unwrap_or_else(PoisonError::into_inner);
        if !is_noted(&self.settings) {
            *noted = None;
            return;
        }
        let mut report = Sight::new(view, &view.keyspaces, self.login()).report();
        if let Err(error) = notes::write(&self.settings.volume, notes::REMOVAL, note_for(&report)) {
            report = RemovalReport::default();
            report.obstacle = Some(error.to_string());
        }
        *noted = Some(report);
    }

    /// Without a process, only the data can say that the last member has left. Cassandra refuses to start on it.
    pub(super) fn follow_departure(&self) {
        let note = notes::read(&self.settings.volume, notes::REMOVAL).ok().flatten();
        let report = RemovalReport {
            left: note.is_some() && unfinished_join::was_decommissioned(&self.settings),
            ..RemovalReport::default()
        };
        *self.removal.lock().unwrap_or_else(PoisonError::into_inner) = Some(report).filter(|report| report.left);
    }

    /// The member's part in a removal, as of the last probe that the database answered, or that found no process.
    pub(super) fn removal_report(&self) -> Option<RemovalReport> {
        self.removal.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Makes one call of a removal through the member at `address`.
    pub(super) async fn call_removal(&self, call: RemovalCall, address: IpAddr) -> Result<(), AdminError> {
        let volume = &self.settings.volume;
        if call == RemovalCall::Prepare {
            let lowered = timeout(WITHIN, self.lower_system_replicas(address)).await;
            return lowered.map_err(|elapsed| AdminError::Unavailable(Box::new(elapsed)))?;
        }
        // A probe must not write the note again after it was removed.
        let _no_probe = self.removal.lock().unwrap_or_else(PoisonError::into_inner);
        if call == RemovalCall::Begin {
            notes::write(volume, notes::REMOVAL, BEGUN).map_err(|error| failed("note the removal", error))
        } else if call == RemovalCall::End {
            driver_core::notes::remove(volume, notes::REMOVAL).map_err(|error| failed("cancel the removal", error))
        } else {
            Err(AdminError::NoSuchCall(call.word().to_owned()))
        }
    }

    async fn lower_system_replicas(&self, address: IpAddr) -> Result<(), AdminError> {
        const CALL: &str = "lower the replication of the system keyspaces";
        if !is_noted(&self.settings) {
            return Err(failed(CALL, "this datacenter is not being removed"));
        }
        let view = self.view().ok_or_else(|| failed(CALL, "Cassandra does not answer"))?;
        let mut connection = self.schema_session(address).await.map_err(|error| failed(CALL, error))?;
        let keyspaces = cql::keyspaces(&mut connection).await.map_err(|error| failed(CALL, error))?;
        let sight = Sight::new(&view, &keyspaces, self.login());
        if let Some(why) = sight.obstacle() {
            return Err(failed(CALL, why));
        }
        if sight.can_copy_roles() {
            // The replicas that remain may lack some, and the repair before the removal may have been left out.
            system_keyspaces::copy_roles(&mut connection).await.map_err(|error| failed(CALL, error))?;
        }
        for (keyspace, factor) in sight.changes() {
            let changed = system_keyspaces::set_factor(&mut connection, keyspace, &view.own, factor).await;
            changed.map_err(|error| failed(CALL, error))?;
            tracing::info!(keyspace, factor = factor.unwrap_or(0), "lowered this datacenter's replication factor");
        }
        Ok(())
    }

    fn login(&self) -> Login {
        if self.settings.credentials.is_none() {
            return Login::NotNeeded;
        }
        match self.superuser().and_then(|folder| Credentials::read(&folder).ok()) {
            None => Login::Missing,
            Some(role) if role.username == DEFAULT_ROLE => Login::DefaultRole,
            Some(_) => Login::Superuser,
        }
    }
}

fn failed(call: &str, source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> AdminError {
    AdminError::Failed { call: call.to_owned(), source: source.into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keyspace(name: &str, factors: &[(&str, u32)]) -> Keyspace {
        let mut replication: BTreeMap<String, String> =
            factors.iter().map(|(datacenter, factor)| ((*datacenter).to_owned(), factor.to_string())).collect();
        replication.insert("class".to_owned(), "org.apache.cassandra.locator.NetworkTopologyStrategy".to_owned());
        Keyspace { name: name.to_owned(), replication }
    }

    /// Only `system_auth` has replicas in `old`, which is being removed.
    fn schema(roles: &[(&str, u32)]) -> Vec<Keyspace> {
        let others = ["system_distributed", "system_traces", "shop"].map(|name| keyspace(name, &[("new", 1)]));
        others.into_iter().chain([keyspace(AUTH, roles)]).collect()
    }

    fn sight(members: u32, keyspaces: &[Keyspace]) -> Sight<'_> {
        let nodes = BTreeMap::from([("new", 3), ("old", members)]);
        Sight { own: "old", nodes, keyspaces, login: Login::Superuser }
    }

    #[test]
    fn roles_keep_a_local_quorum_after_each_decommission() {
        for (members, factor, lowered) in
            [(5, 5, Some(4)), (4, 3, None), (3, 3, Some(1)), (2, 2, Some(1)), (1, 1, None)]
        {
            let keyspaces = schema(&[("new", 3), ("old", factor)]);
            let expected: Vec<_> = lowered.map(|factor| (AUTH, Some(factor))).into_iter().collect();
            assert_eq!(sight(members, &keyspaces).changes(), expected, "{members} members");
        }
    }

    #[test]
    fn other_system_entries_are_dropped_before_a_member_may_leave() {
        let mut keyspaces = schema(&[("new", 3), ("old", 1)]);
        keyspaces[1] = keyspace("system_traces", &[("new", 1), ("old", 1)]);
        assert_eq!(sight(3, &keyspaces).changes(), [("system_traces", None)]);
        assert_eq!(sight(3, &keyspaces).report().ready_with, None);
    }

    #[test]
    fn force_needs_the_last_member_and_no_user_replicas() {
        let mut keyspaces = schema(&[("new", 3), ("old", 1)]);
        assert_eq!(note_for(&sight(2, &keyspaces).report()), BEGUN);
        let last = sight(1, &keyspaces).report();
        assert_eq!(note_for(&last), LAST_MEMBER);
        assert!(last.last_statement.is_some_and(|text| text.contains("'new'") && !text.contains("'old'")));
        keyspaces.push(keyspace("late", &[("old", 1)]));
        assert_eq!(note_for(&sight(1, &keyspaces).report()), BEGUN);
    }

    #[test]
    fn removal_by_hand_lowers_the_roles_before_it_drops_them() {
        let keyspaces = schema(&[("new", 3), ("old", 3)]);
        let statements = sight(3, &keyspaces).statements();
        let [lowered, dropped] = &statements[..] else { panic!("{statements:?}") };
        assert!(lowered.text.ends_with("'new': '3', 'old': '1'};"), "{lowered:?}");
        assert!(dropped.text.ends_with("'new': '3'};"), "{dropped:?}");
        assert_eq!(sight(0, &keyspaces).statements().len(), 1);
    }

    #[test]
    fn roles_that_exist_only_here_are_an_obstacle() {
        let keyspaces = schema(&[("old", 1)]);
        assert!(sight(1, &keyspaces).obstacle().is_some_and(|why| why.starts_with("system_auth has no replicas")));
    }

    #[test]
    fn default_role_is_not_locked_out_of_the_last_statement() {
        for (elsewhere, locked_out) in [(1, true), (2, false), (3, false)] {
            let keyspaces = schema(&[("new", elsewhere), ("old", 3)]);
            assert_eq!(sight(3, &keyspaces).report().warning.is_some(), locked_out);
            let only_superuser = Sight { login: Login::DefaultRole, ..sight(3, &keyspaces) };
            assert_eq!(only_superuser.obstacle().is_some(), locked_out);
        }
    }

    #[test]
    fn entries_without_their_nodes_are_an_obstacle() {
        let gone = schema(&[("gone", 1), ("new", 3), ("old", 1)]);
        assert!(sight(1, &gone).obstacle().is_some_and(|why| why.contains("check gone")));
        let too_many = schema(&[("new", 4), ("old", 1)]);
        assert!(sight(1, &too_many).obstacle().is_some_and(|why| why.contains("more replicas than nodes")));
        let keyspaces = schema(&[("new", 3), ("old", 3)]);
        assert_eq!([3, 2].map(|members| sight(members, &keyspaces).can_copy_roles()), [true, false]);
    }
}
