//! The roles of a database that asks for passwords. Where the pilots are given a superuser's name and password, they do by
//! themselves what every new cluster needs: the superuser that people use, the role by which pilots look, an end of the role
//! `cassandra` that everybody knows, and copies of all roles on several members.

use super::cql::{data_center, has_other_datacenters, may_look};
use super::datacenters::role;
use super::datacenters::system_keyspaces::copy_roles;
use super::rows::{Keyspace, Rows};
use super::settings::{Settings, Timing};
use super::wire::{Connection, CqlError};
use super::{Cassandra, notes, tools};
use crate::quote::{literal, name};
use crate::wire::access;
use driver_core::ToolRunner;
use driver_core::credentials::Credentials;
use driver_core::server_text::withhold;
use protocol::database::{RingMember, RingStatus};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

/// Where Cassandra keeps its roles.
const KEYSPACE: &str = "system_auth";
/// The role that Cassandra makes for a new cluster, and its password.
const STOCK: &str = "cassandra";
/// As many members have a copy of the roles, where there are so many. Not two: Cassandra asks most of them for each login, and most of two
/// are both.
pub(super) const COPIES: usize = 3;
/// Between two tries.
const AGAIN: Duration = Duration::from_secs(5);
/// For so long it is nothing to tell that roles cannot be made yet.
const NEW_FOR: Duration = Duration::from_secs(60);
/// A try by CQL takes at most so long.
const WITHIN: Duration = Duration::from_secs(30);
/// The roles of a cluster are a handful of rows.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(300);

/// What is to be done for the roles.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Chore {
    /// So many members get a copy.
    Copy(usize),
    /// What was copied nowhere yet is brought to this member's part; noted is how many copies there are.
    Repair(usize),
}

/// What one process leaves from look to look.
#[derive(Default)]
pub(super) struct Roles {
    /// As whom the pilot was let in last.
    known: Option<Credentials>,
    /// Since when the database has refused the pilots' role as the Secret has it. One that does not answer yet refuses nothing.
    unknown_since: Arc<OnceLock<Instant>>,
    /// How many members there are, and since when all of them serve.
    whole: Option<(usize, Instant)>,
    task: Option<JoinHandle<Result<Done, String>>>,
    again: Option<Instant>,
    /// What was in the way last, as it was logged.
    complaint: Option<String>,
}

/// What a task has brought about.
enum Done {
    /// The database knows this role.
    Known(Credentials),
    /// A chore is done.
    Chore(Chore),
}

impl Roles {
    /// The database does not let the pilot do what it has to.
    pub(super) fn refused(&mut self) {
        self.known = None;
    }

    /// For how long these members have all served.
    fn whole_for(&mut self, ring: &[RingMember]) -> Duration {
        let serves = |line: &&RingMember| line.status == RingStatus::Normal && line.up == Some(true);
        let members = ring.iter().filter(|line| line.status != RingStatus::Left).count();
        let before = self.whole.filter(|(before, _)| *before == members);
        self.whole = (ring.iter().filter(serves).count() == members)
            .then(|| before.unwrap_or_else(|| (members, Instant::now())));
        self.whole.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }

    /// What the last task has brought about, if it has ended.
    async fn take_in(&mut self) {
        let Some(task) = self.task.take_if(|task| task.is_finished()) else { return };
        match task.await.unwrap_or_else(|error| Err(error.to_string())) {
            Ok(done) => {
                self.complaint = None;
                match done {
                    Done::Known(role) => {
                        tracing::info!(role = role.username, "logged in to Cassandra with the pilots' role");
                        (self.known, self.unknown_since) = (Some(role), Arc::default());
                    }
                    Done::Chore(Chore::Copy(replicas)) => {
                        tracing::info!(replicas, "set the replication factor of system_auth");
                    }
                    Done::Chore(Chore::Repair(replicas)) => {
                        tracing::info!(replicas, "repaired system_auth on this member");
                    }
                }
            }
            // A new database makes its first role some seconds after it has begun to serve.
            Err(why) if self.unknown_since.get().is_none_or(|since| since.elapsed() < NEW_FOR) => {
                tracing::debug!(why, "cannot create the pilots' role yet");
            }
            Err(why) if self.complaint.as_ref() != Some(&why) => {
                tracing::warn!(why, "cannot set up Cassandra's roles");
                self.complaint = Some(why);
            }
            Err(_) => {}
        }
    }
}

/// How many copies of the roles there are; `None` where that is not told in a way we know, or of several data centres: whoever has
/// such has chosen.
fn copies(keyspaces: &[Keyspace]) -> Option<usize> {
    crate::replication::only_factor(&keyspaces.iter().find(|keyspace| keyspace.name == KEYSPACE)?.replication)
}

/// What a member sees to while all serve: the first in the ring that there are copies, once, and each that it has its own. `repaired` is for
/// how many copies it has done that. Whoever wants fewer afterwards, as who wants fewer members, has the last word.
fn chore(ring: &[RingMember], own: &str, copies: usize, repaired: Option<usize>) -> Option<Chore> {
    let mut members = ring.iter().filter(|line| line.status != RingStatus::Left).peekable();
    let first = members.peek().is_some_and(|line| line.identity.as_str() == own);
    let wanted = if members.count() < COPIES { 1 } else { COPIES };
    if copies < wanted {
        return (first && repaired.is_none()).then_some(Chore::Copy(wanted));
    }
    (copies > 1 && repaired != Some(copies)).then_some(Chore::Repair(copies))
}

/// What a look found, as far as it matters here.
pub(super) struct Found<'a> {
    pub(super) rows: &'a Rows,
    pub(super) ring: &'a [RingMember],
}

impl Cassandra {
    /// Does one thing for the roles beside the looks, if one is due.
    pub(super) async fn keep_roles(
        &self,
        roles: &mut Roles,
        at: SocketAddr,
        found: Option<Found<'_>>,
        tools: &Arc<dyn ToolRunner>,
    ) {
        let (Some(superuser), Some(own)) = (self.settings.superuser.clone(), self.settings.credentials.as_deref())
        else {
            return;
        };
        roles.take_in().await;
        let whole_for = found.as_ref().map_or(Duration::ZERO, |found| roles.whole_for(found.ring));
        let joined = !self.ring_settings().seeds.is_empty();
        // `datacenters::system_keyspaces` keeps the replicas of a shared ring.
        let is_shared = joined || self.view().is_some_and(|view| view.has_others());
        if roles.task.is_none()
            && let Some(found) = &found
        {
            // After a failure, a restart may be the remedy.
            let can_copy = !is_shared && roles.complaint.is_none();
            let is_due = can_copy && matches!(self.chore(found), Some(Chore::Copy(_)));
            self.known_health().replicates_roles = is_due;
        }
        if roles.task.is_some() || roles.again.is_some_and(|again| Instant::now() < again) {
            return;
        }
        roles.again = Some(Instant::now() + AGAIN);
        // One that cannot be read is complained of where it is used.
        let Ok(own) = Credentials::read(own) else { return };
        let keeper = Keeper { settings: self.settings.clone(), at, superuser, joined };
        if roles.known.as_ref() != Some(&own) {
            let unknown_since = Arc::clone(&roles.unknown_since);
            roles.task = Some(tokio::spawn(async move {
                match timeout(WITHIN, keeper.provide(&own, &unknown_since)).await {
                    Ok(Ok(())) => Ok(Done::Known(own)),
                    Ok(Err(error)) => Err(error.to_string()),
                    Err(_) => Err("timed out waiting for Cassandra".to_owned()),
                }
            }));
        } else if let Some(found) = found.filter(|_| whole_for >= settled(self.settings.timing))
            && !is_shared
            && let Some(chore) = self.chore(&found)
        {
            let tools = Arc::clone(tools);
            roles.task =
                Some(tokio::spawn(async move { keeper.carry_out(chore, &tools).await.map(|()| Done::Chore(chore)) }));
        }
    }

    fn chore(&self, found: &Found<'_>) -> Option<Chore> {
        let noted = notes::read(&self.settings.volume, notes::ROLES).ok()?;
        let own = found.rows.local.host_id.as_deref()?;
        chore(found.ring, own, copies(&found.rows.keyspaces)?, noted.and_then(|noted| noted.parse().ok()))
    }
}

/// Who was given the superuser's word.
struct Keeper {
    settings: Settings,
    at: SocketAddr,
    superuser: PathBuf,
    /// The cluster has joined an existing ring.
    joined: bool,
}

impl Keeper {
    async fn open_as(&self, role: &Credentials) -> Result<Connection, CqlError> {
        // What is asked is the database in this pod.
        Connection::open_as(self.at, access(&self.settings, true), Some(role.clone())).await
    }

    /// Whether the roles also belong to another datacenter.
    async fn is_shared(&self, connection: &mut Connection) -> Result<bool, CqlError> {
        Ok(self.joined || has_other_datacenters(connection).await?)
    }

    /// A session as `cassandra`, if that role has its stock password and is this cluster's to close.
    async fn open_stock(&self, stock: &Credentials) -> Result<Option<Connection>, CqlError> {
        if self.joined {
            return Ok(None);
        }
        let mut connection = match self.open_as(stock).await {
            Ok(connection) => connection,
            Err(CqlError::NotLetIn(_)) => return Ok(None),
            Err(error) => return Err(error),
        };
        if self.is_shared(&mut connection).await? { Ok(None) } else { Ok(Some(connection)) }
    }

    /// Makes the superuser and the pilots' role where they are not there, and closes the role that everybody knows. Whatever is cut off
    /// is taken up again, as long as the pilots' role may not look: that is allowed last.
    async fn provide(&self, own: &Credentials, unknown_since: &OnceLock<Instant>) -> Result<(), CqlError> {
        match self.open_as(own).await {
            Ok(mut connection) => match may_look(&mut connection).await {
                Err(CqlError::NotLetIn(_)) => {}
                known => return known,
            },
            Err(CqlError::NotLetIn(_)) => {}
            Err(error) => return Err(error),
        }
        let rotated = unknown_since.get_or_init(Instant::now).elapsed() >= rotated_after(self.settings.timing);
        let superuser = Credentials::read(&self.superuser)?;
        let stock = Credentials { username: STOCK.to_owned(), password: STOCK.to_owned() };
        let open = self.open_stock(&stock).await?;
        let closes = open.is_some() && superuser != stock && *own != stock;
        if let Some(mut stock) = open {
            let (role, password) = (name(&superuser.username), literal(&superuser.password));
            let verb = if superuser.username == STOCK { "ALTER ROLE" } else { "CREATE ROLE IF NOT EXISTS" };
            let make = format!("{verb} {role} WITH PASSWORD = {password} AND SUPERUSER = true AND LOGIN = true");
            match stock.run(&make).await {
                // Somebody has taken its power already: then there is another superuser.
                Ok(()) | Err(CqlError::NotLetIn(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let mut connection = self.open_as(&superuser).await?;
        if self.is_shared(&mut connection).await? {
            let datacenter = data_center(&mut connection).await?;
            role::provide(&mut connection, &datacenter, own, rotated).await?;
            return may_look(&mut self.open_as(own).await?).await;
        }
        if closes && superuser.username != STOCK {
            connection.run(&format!("ALTER ROLE {} WITH SUPERUSER = false AND LOGIN = false", name(STOCK))).await?;
        }
        let (role, password) = (name(&own.username), literal(&own.password));
        connection
            .run(&format!("CREATE ROLE IF NOT EXISTS {role} WITH PASSWORD = {password} AND LOGIN = true"))
            .await?;
        if rotated && own.username != superuser.username {
            connection.run(&format!("ALTER ROLE {role} WITH PASSWORD = {password} AND LOGIN = true")).await?;
        }
        connection.run(&format!("GRANT SELECT ON KEYSPACE system_views TO {role}")).await?;
        // A role that was there already may have another password.
        may_look(&mut self.open_as(own).await?).await
    }

    async fn carry_out(&self, chore: Chore, tools: &Arc<dyn ToolRunner>) -> Result<(), String> {
        match chore {
            Chore::Copy(copies) => match timeout(WITHIN, self.copy(copies)).await {
                Ok(done) => done.map_err(|error| error.to_string()),
                Err(_) => Err("timed out waiting for Cassandra".to_owned()),
            },
            Chore::Repair(copies) => {
                let program = tools::nodetool(&self.settings, &["repair", "--full", KEYSPACE]);
                let outcome = tools.run(&program, REPAIR_TIMEOUT).await.map_err(|error| error.to_string())?;
                if outcome.code != Some(0) {
                    let status =
                        outcome.code.map_or_else(|| "no exit code".to_owned(), |code| format!("exit code {code}"));
                    return Err(format!("`nodetool repair` failed ({status}): {}", withhold(outcome.stderr.trim())));
                }
                notes::write(&self.settings.volume, notes::ROLES, &copies.to_string())
                    .map_err(|error| error.to_string())
            }
        }
    }

    async fn copy(&self, copies: usize) -> Result<(), CqlError> {
        let superuser = Credentials::read(&self.superuser)?;
        let mut connection = self.open_as(&superuser).await?;
        if self.is_shared(&mut connection).await? {
            return Err(CqlError::Refused(format!("{KEYSPACE} is now shared with another datacenter")));
        }
        let center = data_center(&mut connection).await?;
        // Two new replicas at once would be a quorum without any role, and logins would fail.
        for factor in 2..=copies {
            let replication = format!("{{'class': 'NetworkTopologyStrategy', {}: {factor}}}", literal(&center));
            connection.run(&format!("ALTER KEYSPACE {KEYSPACE} WITH replication = {replication}")).await?;
            copy_roles(&mut connection).await?;
        }
        Ok(())
    }
}

/// A role whose password is refused for so long has another one than the Secret. Until then the Secret may be on its way to some
/// pilots, and they would set the old and the new one in turns.
fn rotated_after(timing: Timing) -> Duration {
    match timing {
        Timing::Stock => Duration::from_secs(180),
        Timing::Short => Duration::from_secs(3),
    }
}

/// All members serve for so long before the roles are copied: more of them may be on their way.
pub(super) fn settled(timing: Timing) -> Duration {
    match timing {
        Timing::Stock => Duration::from_secs(60),
        Timing::Short => Duration::from_secs(3),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::id::DatabaseIdentity;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    fn ring(members: usize) -> Vec<RingMember> {
        let line = |n: usize| RingMember {
            identity: DatabaseIdentity::new(format!("m{n}")),
            status: RingStatus::Normal,
            up: Some(true),
        };
        (0..members).map(line).collect()
    }

    #[test]
    fn the_first_member_sees_to_copies_and_each_to_its_own() {
        assert_eq!(chore(&ring(1), "m0", 1, None), None, "there is nobody else");
        assert_eq!(chore(&ring(2), "m0", 1, None), None, "with one of two away nobody could log in");
        assert_eq!(chore(&ring(5), "m0", 1, None), Some(Chore::Copy(3)));
        assert_eq!(chore(&ring(5), "m1", 1, None), None);
        assert_eq!(chore(&ring(5), "m0", 1, Some(3)), None, "somebody wants fewer");
        for own in ["m0", "m4"] {
            assert_eq!(chore(&ring(5), own, 3, None), Some(Chore::Repair(3)));
            assert_eq!(chore(&ring(5), own, 3, Some(2)), Some(Chore::Repair(3)));
            assert_eq!(chore(&ring(5), own, 3, Some(3)), None);
        }
        assert_eq!(chore(&ring(2), "m0", 3, Some(3)), None, "a member that left takes no copy along");
    }

    #[test]
    fn copies_are_told_of_the_one_keyspace_and_nothing_is_made_of_words_that_are_not_known() {
        let keyspace = |name: &str, replication: &[(&str, &str)]| Keyspace {
            name: name.to_owned(),
            replication: replication.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect(),
        };
        let stock = [("class", "SimpleStrategy"), ("replication_factor", "1")];
        let other = keyspace("shop", &[("class", "SimpleStrategy"), ("replication_factor", "3")]);
        assert_eq!(copies(&[other.clone(), keyspace(KEYSPACE, &stock)]), Some(1));
        assert_eq!(copies(&[keyspace(KEYSPACE, &[("class", "x"), ("a", "3")])]), Some(3));
        assert_eq!(copies(&[keyspace(KEYSPACE, &[("class", "x"), ("a", "3"), ("b", "2")])]), None);
        assert_eq!(copies(&[keyspace(KEYSPACE, &[("class", "x"), ("a", "3/1")])]), None);
        assert_eq!(copies(&[other]), None);
    }

    #[test]
    fn all_have_to_serve_for_a_while_and_a_new_member_begins_that_anew() {
        let mut roles = Roles::default();
        roles.whole_for(&ring(2));
        let since = roles.whole;
        assert!(since.is_some());
        roles.whole_for(&ring(3));
        assert!(roles.whole.is_some_and(|(members, _)| members == 3));
        let mut one_is_down = ring(3);
        one_is_down[1].up = Some(false);
        assert_eq!((roles.whole_for(&one_is_down), roles.whole), (Duration::ZERO, None));
    }

    /// Says the same to whoever greets it, in version 4 of the protocol.
    async fn server(answer: &'static [u8]) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let _ = stream.read(&mut [0; 256]).await;
                let _ = stream.write_all(answer).await;
            }
        });
        address
    }

    #[tokio::test]
    async fn a_database_that_is_still_starting_refuses_no_role() {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in [("username", "pilot"), ("password", "word")] {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        let own = Credentials::read(folder.path()).unwrap();
        let settings =
            Settings::new(super::super::settings::Run::EntryPoint, folder.path().to_owned(), "/run/pilot".into());
        let unknown_since = |at| {
            let keeper = Keeper { settings: settings.clone(), at, superuser: folder.path().to_owned(), joined: false };
            let own = own.clone();
            async move {
                let since = OnceLock::new();
                keeper.provide(&own, &since).await.unwrap_err();
                since.get().is_some()
            }
        };
        let overloaded = server(b"\x84\0\0\0\0\0\0\0\x0a\0\0\x10\x01\0\x04full").await;
        assert!(!unknown_since(overloaded).await);
        let wrong_password = server(b"\x84\0\0\0\0\0\0\0\x0a\0\0\x01\0\0\x04none").await;
        assert!(unknown_since(wrong_password).await);
    }

    #[test]
    fn no_name_and_no_password_breaks_out_of_its_quotes() {
        assert_eq!(name(r#"a"b"#), r#""a""b""#);
        assert_eq!(literal("it's"), "'it''s'");
    }
}
