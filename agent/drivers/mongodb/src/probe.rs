//! Observes the local member.

use crate::details::{Details, oplog_end};
use crate::view::{View, is_set};
use crate::volume::{Files, MEMBER, SYNCING, identity};
use crate::wire::{Client, Endpoint, WireError, code, integer, within};
use crate::{Mongo, endpoint, own_entry, role};
use bson::doc;
use driver_core::backup::preload;
use std::io;
use std::net::IpAddr;
use std::time::Duration;
use steps::database::mongodb::member::{State, primary};
use steps::database::mongodb::observe::{ELECTION, Observation};
use steps::database::mongodb::upgrade::{Compatibility, Line};
use tokio::time::Instant;

/// The limit for the commands that every probe needs.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);
/// A session outlives a change of the Secret, so the pilot logs in again this often.
const LOGIN_EVERY: Duration = Duration::from_secs(60);
/// The same while its user is refused.
const RETRY_LOGIN_EVERY: Duration = Duration::from_secs(3);
/// Between two reminders to a server that has not found its own entry.
const REMIND_EVERY: Duration = Duration::from_secs(2);

/// Why a probe has no result.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProbeError {
    #[error(transparent)]
    Wire(#[from] WireError),
    #[error("cannot use the notes on the volume: {0}")]
    Volume(#[from] io::Error),
    #[error("the server has not found itself in a replica set's configuration")]
    Unnamed,
}

/// As whom a connection is logged in.
#[derive(Clone, PartialEq, Eq)]
enum Login {
    Pilot,
    /// With the key, because the pilot's user was refused.
    Member,
    /// Not at all, for this reason.
    Denied(String),
}

struct Session {
    client: Client,
    login: Login,
    until: Instant,
}

/// What the volume says about the process.
#[derive(Clone, Copy)]
struct Notes {
    member: Option<u32>,
    is_syncing: bool,
}

/// Probes one process.
pub(crate) struct Prober {
    server: Endpoint,
    session: Option<Session>,
    notes: Option<Notes>,
    version: Option<String>,
    last_quorum: Option<Instant>,
    last_reminder: Option<Instant>,
}

impl Prober {
    pub(crate) fn new(address: IpAddr) -> Self {
        Self {
            server: endpoint(address),
            session: None,
            notes: None,
            version: None,
            last_quorum: None,
            last_reminder: None,
        }
    }

    /// The observation lacks what [`Details`] adds.
    pub(crate) async fn probe(&mut self, mongo: &Mongo) -> Result<Observation, ProbeError> {
        let mut session = match self.session.take() {
            Some(session) if Instant::now() < session.until => session,
            // A server that has no connection left still serves this one.
            Some(old) => {
                let renewed = within(ANSWER_WITHIN / 2, log_in(mongo, &self.server)).await;
                renewed.unwrap_or(Session { until: Instant::now() + RETRY_LOGIN_EVERY, ..old })
            }
            None => within(ANSWER_WITHIN, log_in(mongo, &self.server)).await?,
        };
        let view = match within(ANSWER_WITHIN, read_view(&mut session)).await {
            // The user has been dropped or changed since the login, which says nothing about the server.
            Err(error) if error.has_code(code::UNAUTHORIZED) => {
                session = within(ANSWER_WITHIN, log_in(mongo, &self.server)).await?;
                within(ANSWER_WITHIN, read_view(&mut session)).await?
            }
            result => result?,
        };
        let notes = self.update_notes(mongo, &view).await?;
        self.remind(mongo, &view, notes.member).await;
        let id = identity(notes.member.ok_or(ProbeError::Unnamed)?);
        let mut seen = Observation::new(id, view.own_state, view.members()?);
        seen.term = integer(&view.status, "term").and_then(|term| u64::try_from(term).ok());
        seen.is_syncing = notes.is_syncing || view.status.contains_key("initialSyncStatus");
        seen.is_syncing &= !view.own_state.is_readable();
        if is_set(&view.status, "tooStale") {
            seen.is_stale = within(ANSWER_WITHIN / 2, is_behind_primary(mongo, &seen)).await.unwrap_or(false);
        }
        seen.lacks_indexes = view.lacks_indexes(&seen.id);
        seen.lacks_user = session.login == Login::Member;
        if let Login::Denied(why) = &session.login {
            seen.denied = Some(why.clone());
        } else if let Err(error) = within(ANSWER_WITHIN / 2, self.add_server(&mut session.client, &mut seen)).await {
            tracing::debug!(%error, "cannot read the server's versions and its lock");
        }
        seen.version.clone_from(&self.version);
        if seen.has_quorum() {
            self.last_quorum = Some(Instant::now());
        }
        seen.had_quorum = self.last_quorum.is_some_and(|at| at.elapsed() < ELECTION);
        if let Ok(name) = view.config.get_str("_id") {
            mongo.shared().replica_set = Some(name.to_owned());
        }
        self.session = session.client.is_usable().then_some(session);
        Ok(seen)
    }

    async fn remind(&mut self, mongo: &Mongo, view: &View, member: Option<u32>) {
        if self.last_reminder.is_some_and(|at| at.elapsed() < REMIND_EVERY) {
            return;
        }
        let Some(reminder) = own_entry::reminder(view, member, &mongo.name) else { return };
        if self.last_reminder.replace(Instant::now()).is_none() {
            tracing::warn!(
                "the server's host does not lead to it yet: if this lasts, check DNS and the headless Service"
            );
        }
        if let Err(error) = within(ANSWER_WITHIN / 4, own_entry::remind(&mongo.access, &self.server, reminder)).await {
            tracing::debug!(%error, "cannot make the server look for its own entry");
        }
    }

    /// Reads the details on the last probe's connection.
    pub(crate) async fn details(&mut self) -> Option<Details> {
        let mut session = self.session.take()?;
        let details = Details::read(&mut session.client).await;
        self.session = session.client.is_usable().then_some(session);
        Some(details)
    }

    /// The notes are read once the server answers, because its start writes them.
    async fn update_notes(&mut self, mongo: &Mongo, view: &View) -> io::Result<Notes> {
        let mut notes = match self.notes {
            Some(notes) => notes,
            None => mongo.on_volume(read_notes).await?,
        };
        // An adopted member keeps its `_id`.
        if let (None, Some(own)) = (notes.member, view.own_id()) {
            mongo.on_volume(move |files| files.write_note(MEMBER, &own.to_string())).await?;
            notes.member = Some(own);
        }
        if notes.is_syncing && view.own_state.is_readable() {
            mongo.on_volume(end_sync).await?;
            notes.is_syncing = false;
        }
        self.notes = Some(notes);
        Ok(notes)
    }

    async fn add_server(&mut self, client: &mut Client, seen: &mut Observation) -> Result<(), WireError> {
        if self.version.is_none() {
            self.version = Some(binary_version(client).await?);
        }
        if seen.own_state.is_readable() {
            seen.is_locked = is_locked(client).await?;
            seen.compatibility = Some(compatibility(client).await?);
        }
        Ok(())
    }
}

/// Whether the primary has dropped the member's last entry. The server also calls itself stale if it could only ask other members.
async fn is_behind_primary(mongo: &Mongo, seen: &Observation) -> Result<bool, WireError> {
    let own = seen.members.iter().find(|member| member.id == seen.id);
    let (Some(applied), Some(primary)) = (own.and_then(|own| own.applied), primary(&seen.members)) else {
        return Ok(false);
    };
    let mut client = mongo.access.connect_as_either(&Endpoint::Host(primary.host.clone())).await?;
    Ok(oplog_end(&mut client, 1).await? >= applied.seconds)
}

fn end_sync(files: &Files) -> io::Result<()> {
    // A launcher that is older than this pilot leaves it unused.
    if files.staged(preload::KIND).is_ok() {
        preload::discard(&files.staging(preload::KIND))?;
    }
    files.remove_note(SYNCING)
}

fn read_notes(files: &Files) -> io::Result<Notes> {
    Ok(Notes { member: files.member()?, is_syncing: files.note(SYNCING)?.is_some() })
}

async fn log_in(mongo: &Mongo, server: &Endpoint) -> Result<Session, WireError> {
    let session = |client, login, lasts: Duration| Session { client, login, until: Instant::now() + lasts };
    let refusal = match mongo.access.connect(server).await {
        Ok(mut client) => match client.admin(doc! { "replSetGetConfig": 1 }).await {
            Err(error) if error.has_code(code::UNAUTHORIZED) => error,
            // A full server accepts a connection and closes it, which only the first command shows.
            Err(error) if !client.is_usable() => return Err(error),
            // A user that exists already may lack the pilot's role.
            _ if mongo.access.credentials.is_some() && !role::is_held(&mut client).await? => {
                WireError::Denied("the user lacks the pilot's role".to_owned())
            }
            Ok(_) | Err(_) => return Ok(session(client, Login::Pilot, LOGIN_EVERY)),
        },
        Err(error @ (WireError::Denied(_) | WireError::Server { .. })) => error,
        Err(error) => return Err(error),
    };
    match mongo.access.connect_as_member(server).await {
        Ok(client) if mongo.access.key_file.is_some() => Ok(session(client, Login::Member, RETRY_LOGIN_EVERY)),
        Ok(_) | Err(WireError::Denied(_) | WireError::Server { .. }) => {
            let mut client = mongo.access.open(server).await?;
            client.admin(doc! { "hello": 1 }).await?;
            Ok(session(client, Login::Denied(refusal.to_string()), RETRY_LOGIN_EVERY))
        }
        Err(error) => Err(error),
    }
}

async fn read_view(session: &mut Session) -> Result<View, WireError> {
    let client = &mut session.client;
    if !matches!(session.login, Login::Denied(_)) {
        return View::read(client).await;
    }
    let hello = client.admin(doc! { "hello": 1 }).await?;
    let state = match (is_set(&hello, "isWritablePrimary"), is_set(&hello, "secondary")) {
        (true, _) => State::Primary,
        (false, true) => State::Secondary,
        (false, false) => State::Unknown,
    };
    Ok(View::bare(state))
}

/// Whether the server is under an `fsync` lock.
pub(crate) async fn is_locked(client: &mut Client) -> Result<bool, WireError> {
    // No operation matches. The reply still says whether the server is locked.
    Ok(is_set(&client.admin(doc! { "currentOp": 1, "opid": 0 }).await?, "fsyncLock"))
}

pub(crate) async fn binary_version(client: &mut Client) -> Result<String, WireError> {
    Ok(client.admin(doc! { "buildInfo": 1 }).await?.get_str("version")?.to_owned())
}

pub(crate) async fn compatibility(client: &mut Client) -> Result<Compatibility, WireError> {
    let reply = client.admin(doc! { "getParameter": 1, "featureCompatibilityVersion": 1 }).await?;
    let fcv = reply.get_document("featureCompatibilityVersion")?;
    let line = |field: &str| fcv.get_str(field).ok().and_then(Line::parse);
    let version =
        line("version").ok_or_else(|| WireError::Unreadable("it names no compatibility version".to_owned()))?;
    let mut compatibility = Compatibility::new(version, line("targetVersion"));
    compatibility.previous = line("previousVersion");
    Ok(compatibility)
}

#[cfg(test)]
mod tests {
    use super::{Endpoint, Mongo, log_in};
    use std::net::{Ipv4Addr, TcpListener};

    #[tokio::test]
    async fn connection_that_a_full_server_closes_is_no_session() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let server = Endpoint::Tcp(listener.local_addr().unwrap());
        std::thread::spawn(move || drop(listener.accept()));
        let mongo = Mongo::new(&Default::default(), Default::default(), Default::default());
        assert!(log_in(&mongo, &server).await.is_err());
    }
}
