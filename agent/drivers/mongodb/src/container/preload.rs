//! Starts a new member from its [preload](driver_core::backup::preload) instead of an initial sync.
//!
//! The preload is the first member's sealed data. The first member has replaced `local` in it before it served, and the new
//! member does the same, with the primary's first oplog entry and present configuration. So no server that others can reach
//! ever opens the configuration that lists only the first member.

use super::error::{TaskError, failed};
use super::oplog::Seal;
use super::private::PrivateServer;
use super::program::installed_version;
use super::seeds::seeds;
use crate::backup::server::{CONFIGURATION, OPLOG};
use crate::details::read_oplog;
use crate::launch::Launch;
use crate::primary::Primary;
use crate::view::View;
use crate::volume::{SEAL, identity};
use crate::wire::{WireError, within};
use bson::oid::ObjectId;
use bson::{Document, doc};
use driver_core::backup::preload::{self, KIND};
use driver_core::volume::if_found;
use std::time::Duration;
use steps::database::mongodb::member::{Standing, State};

/// The limit for finding the primary and reading its [`Origin`].
const ANSWER_WITHIN: Duration = Duration::from_secs(15);

/// Why a complete preload is not used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Unfit {
    #[error("it was staged by another version of MongoDB")]
    OtherVersion,
    #[error("it has no seal")]
    Unsealed,
    #[error("the replica set has started from other data")]
    OtherHistory,
    #[error("the primary's oplog no longer reaches back to it")]
    OplogHasMovedOn,
    #[error("the primary's oplog may soon drop the entries that follow it")]
    OplogIsFilling,
    #[error("the primary does not list this member as joining")]
    NotJoining,
}

impl From<Unfit> for TaskError {
    fn from(unfit: Unfit) -> Self {
        Self::Refused(unfit.to_string())
    }
}

/// What the primary has in its `local`.
struct Origin {
    configuration: Document,
    first_entry: Document,
    is_oplog_half_full: bool,
}

/// Makes a fitting preload the data of a member that has none, and removes any other.
///
/// The primary must have confirmed that the member has no vote.
pub(super) async fn take_or_discard(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    match take(launch).await {
        Ok(true) => tracing::info!("starting from the preloaded data"),
        Ok(false) => {}
        Err(error) => tracing::warn!(%error, "cannot use the preloaded data, so this member runs an initial sync"),
    }
    clean_up(launch)?;
    preload::discard(&files.staging(KIND)).map_err(failed("remove", &files.staging_dir(KIND)))
}

/// Removes what an interrupted or failed attempt has left.
pub(super) fn clean_up(launch: &Launch) -> Result<(), TaskError> {
    launch.files.end_preload().map_err(failed("remove the preloaded files from", &launch.files.data_dir))
}

/// False if there is no complete preload, or the member has data.
async fn take(launch: &Launch) -> Result<bool, TaskError> {
    let files = &launch.files;
    let staging = files.staging(KIND);
    let inspect = || failed("inspect", &files.root);
    let Some(staged) = if_found(files.staged(KIND)).map_err(inspect())? else { return Ok(false) };
    if files.has_data().map_err(inspect())? {
        return Ok(false);
    }
    if staged.version != installed_version(launch)?.to_string() {
        return Err(Unfit::OtherVersion.into());
    }
    let member = files.member().map_err(inspect())?.ok_or(Unfit::NotJoining)?;
    let seal = Seal::load(launch, &staging.data())?.ok_or(Unfit::Unsealed)?;
    let origin = within(ANSWER_WITHIN, Origin::read(launch)).await?;
    origin.check(&seal, member, &launch.host)?;

    let data = files.claim_preload().map_err(failed("move", &staging.data()))?;
    let mut server = PrivateServer::start_for_new_oplog(launch, &data).await?;
    seal.rebuild_local(&mut server.client, origin.first_entry, origin.configuration).await?;
    server.stop().await?;
    // With the seal, the start would bring the first member's configuration back.
    files.volume().remove_file(&data.join(SEAL)).map_err(failed("remove the seal in", &data))?;
    files.move_preload_in(&data).map_err(failed("move the preloaded data to", &files.data_dir))?;
    Ok(true)
}

impl Origin {
    async fn read(launch: &Launch) -> Result<Self, WireError> {
        let primary = Primary { launch, contacts: seeds(launch) };
        let mut client = primary.connect().await?;
        // `replSetGetConfig` leaves fields out, and a member never fetches a version that it has already.
        let configuration = client.all("local", doc! { "find": CONFIGURATION }).await?.pop();
        let first = doc! { "find": OPLOG, "sort": { "$natural": 1 }, "limit": 1 };
        let first_entry = client.all("local", first).await?.pop();
        Ok(Self {
            configuration: configuration.unwrap_or_default(),
            first_entry: first_entry.unwrap_or_default(),
            is_oplog_half_full: read_oplog(&mut client).await?.is_half_full(),
        })
    }

    /// Whether the member can replicate every write since the seal, and has no vote meanwhile.
    fn check(&self, seal: &Seal, member: u32, host: &str) -> Result<(), Unfit> {
        // Each staging draws a new ID, also for the same backup.
        let sealed = seal.configuration().ok().as_ref().and_then(history);
        if sealed.is_none() || sealed != history(&self.configuration) {
            return Err(Unfit::OtherHistory);
        }
        if !seal.is_first_entry(&self.first_entry) {
            return Err(Unfit::OplogHasMovedOn);
        }
        // A member that has data never falls back to an initial sync by itself.
        if self.is_oplog_half_full {
            return Err(Unfit::OplogIsFilling);
        }
        let view = View { config: self.configuration.clone(), ..View::bare(State::Unknown) };
        let members = view.members().unwrap_or_default();
        // MongoDB finds its own entry by the host.
        let own = members.iter().find(|listed| listed.host.eq_ignore_ascii_case(host));
        if !own.is_some_and(|own| own.id == identity(member) && own.standing == Standing::Joining) {
            return Err(Unfit::NotJoining);
        }
        Ok(())
    }
}

fn history(configuration: &Document) -> Option<ObjectId> {
    configuration.get_document("settings").ok()?.get_object_id("replicaSetId").ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use bson::DateTime;

    const HOST: &str = "orders-1.orders:27017";

    fn configuration(history: ObjectId, votes: i32) -> Document {
        let first = doc! { "_id": 7, "host": "orders-0.orders:27017" };
        let own = doc! { "_id": 8, "host": HOST, "votes": votes, "priority": 0, "tags": { "pilotmesh": "joining" } };
        doc! { "members": [first, own], "settings": { "replicaSetId": history } }
    }

    fn restored(history: ObjectId) -> (Seal, Origin) {
        let seal = Seal::example(1003, &doc! { "settings": { "replicaSetId": history } });
        let first_entry = seal.first_entry(DateTime::now());
        (seal, Origin { configuration: configuration(history, 0), first_entry, is_oplog_half_full: false })
    }

    #[test]
    fn preload_of_another_restore_of_the_same_backup_is_refused() {
        let (seal, origin) = restored(ObjectId::new());
        let (other, _) = restored(ObjectId::new());
        assert_eq!(origin.check(&seal, 8, HOST), Ok(()));
        assert_eq!(origin.check(&other, 8, HOST), Err(Unfit::OtherHistory));
    }

    #[test]
    fn preload_needs_the_whole_oplog_and_room_in_it() {
        let (seal, mut origin) = restored(ObjectId::new());
        origin.is_oplog_half_full = true;
        assert_eq!(origin.check(&seal, 8, HOST), Err(Unfit::OplogIsFilling));
        origin.first_entry.insert("o", doc! { "msg": "periodic noop" });
        assert_eq!(origin.check(&seal, 8, HOST), Err(Unfit::OplogHasMovedOn));
        origin.first_entry = Seal::example(3, &Document::new()).first_entry(DateTime::now());
        assert_eq!(origin.check(&seal, 8, HOST), Err(Unfit::OplogHasMovedOn));
    }

    #[test]
    fn preload_never_starts_as_a_voter_or_as_another_member() {
        let history = ObjectId::new();
        let (seal, mut origin) = restored(history);
        for (member, host) in [(7, "orders-0.orders:27017"), (9, HOST), (8, "orders-2.orders:27017")] {
            assert_eq!(origin.check(&seal, member, host), Err(Unfit::NotJoining), "{member} at {host}");
        }
        origin.configuration = configuration(history, 1);
        assert_eq!(origin.check(&seal, 8, HOST), Err(Unfit::NotJoining));
    }
}
