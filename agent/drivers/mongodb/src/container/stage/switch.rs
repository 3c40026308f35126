//! Puts the loaded collections of a restore in place, each by one rename.
//!
//! A collection's UUID tells whether that has happened, so every task here is safe to repeat.

use crate::backup::catalog::{self, Namespace, STAGED, VIEW};
use crate::backup::handover::{Loaded, ORDER, Order, PROOF, Proof, Source};
use crate::backup::selection::Part;
use crate::backup::server;
use crate::backup::staging::Staging;
use crate::container::error::{TaskError, failed, refused};
use crate::launch::Launch;
use crate::wire::{Client, WireError, code, join, within};
use bson::{Document, RawDocument, RawDocumentBuf, doc, rawdoc};
use std::fs::File;
use std::time::Duration;

const CONNECT_WITHIN: Duration = Duration::from_secs(30);
const MAJORITY_WITHIN_MILLISECONDS: i32 = 600_000;

/// A staged part, and the primary that has it.
struct Session {
    part: Part,
    proof: Proof,
    live: Client,
    _turn: File,
}

impl Session {
    async fn open(launch: &Launch, staging: &Staging<'_>) -> Result<Self, TaskError> {
        let directory = staging.directory();
        let turn = staging.take_turn().await.map_err(failed("lock", &directory))?;
        let order: Order = staging.load(ORDER).map_err(failed("read the order in", &directory))?;
        let part = order.part.ok_or_else(|| TaskError::Refused("no part is staged: restore again".to_owned()))?;
        let proof = staging.load(PROOF).map_err(failed("read the proof in", &directory))?;
        Ok(Self { part, proof, live: primary(launch).await?, _turn: turn })
    }
}

/// Connects to the live primary with the members' key, because the pilot's user may not touch data.
pub(super) async fn primary(launch: &Launch) -> Result<Client, WireError> {
    let endpoint = within(CONNECT_WITHIN, server::primary(&launch.access, launch.address)).await?;
    within(CONNECT_WITHIN, launch.access.connect_as_member(&endpoint)).await
}

/// The command with a write concern that no failover undoes.
pub(crate) fn durable(mut command: Document) -> Document {
    command.insert("writeConcern", doc! { "w": "majority", "wtimeout": MAJORITY_WITHIN_MILLISECONDS });
    command
}

/// Starts the temporary names of this restore.
pub(super) fn prefix(task: &str) -> String {
    format!("{STAGED}{task}.")
}

/// Checks that everything is still loaded, and that the names are still free.
pub(super) async fn check(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let mut session = Session::open(launch, staging).await?;
    for loaded in &session.proof.loaded {
        if let Source::Collection { at, uuid } = &loaded.source {
            require_loaded(&mut session.live, at, uuid).await?;
        }
    }
    let targets: Vec<&Namespace> = session.proof.loaded.iter().map(|loaded| &loaded.to).collect();
    let items = catalog::user_items(&mut session.live).await?;
    session.part.check_room(&targets, &items).map_err(refused)
}

pub(super) async fn switch(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let mut session = Session::open(launch, staging).await?;
    let replaces = session.part.replaces;
    let (views, collections) = views_and_collections(&session.proof.loaded);
    for loaded in collections {
        put_in_place(&mut session.live, loaded, replaces).await?;
    }
    for at in &session.proof.surplus {
        drop_item(&mut session.live, at).await?;
    }
    // The server checks a new view against the others, and an old one could form a cycle or have another collation.
    for Loaded { to, source } in &views {
        if replaces && !is_in_place(&mut session.live, to, source).await? {
            drop_item(&mut session.live, to).await?;
        }
    }
    for loaded in views {
        put_in_place(&mut session.live, loaded, replaces).await?;
    }
    // An earlier attempt's rename may have reached only this primary.
    session.live.admin(durable(doc! { "appendOplogNote": 1, "data": { "msg": "restore switched" } })).await?;
    Ok(())
}

fn views_and_collections(loaded: &[Loaded]) -> (Vec<&Loaded>, Vec<&Loaded>) {
    loaded.iter().partition(|one| matches!(one.source, Source::View { .. }))
}

async fn is_in_place(live: &mut Client, at: &Namespace, source: &Source) -> Result<bool, WireError> {
    Ok(catalog::describe(live, at).await?.is_some_and(|listed| is_restored(&listed, source)))
}

async fn put_in_place(live: &mut Client, loaded: &Loaded, replaces: bool) -> Result<(), TaskError> {
    let to = &loaded.to;
    let existing = catalog::describe(live, to).await?;
    if existing.as_ref().is_some_and(|existing| is_restored(existing, &loaded.source)) {
        return Ok(());
    }
    match &loaded.source {
        Source::Collection { at, uuid } => {
            require_loaded(live, at, uuid).await?;
            // A rename replaces only an ordinary collection.
            let is_other_kind =
                |listed: &RawDocumentBuf| !listed.get_str("type").is_ok_and(|kind| kind == catalog::COLLECTION);
            if replaces && existing.as_ref().is_some_and(is_other_kind) {
                drop_item(live, to).await?;
            }
            let rename = doc! { "renameCollection": at.to_string(), "to": to.to_string(), "dropTarget": replaces };
            live.admin(durable(rename)).await?;
        }
        Source::View { options } => {
            let damaged = || TaskError::Refused("a staged view is damaged: restore again".to_owned());
            let options = view_options(options).ok_or_else(damaged)?;
            let create = join(&rawdoc! { "create": to.name.as_str() }, &options)?;
            live.run_verbatim(&to.database, &create, durable(Document::new())).await?;
        }
    }
    Ok(())
}

pub(super) async fn confirm(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let mut session = Session::open(launch, staging).await?;
    for Loaded { to, source } in &session.proof.loaded {
        if !is_in_place(&mut session.live, to, source).await? {
            return Err(TaskError::Refused(format!("{to} is not the restored collection or view: restore again")));
        }
    }
    Ok(())
}

pub(super) async fn unstage(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let directory = staging.directory();
    let _turn = staging.take_turn().await.map_err(failed("lock", &directory))?;
    let order: Order = staging.load(ORDER).map_err(failed("read the order in", &directory))?;
    Ok(drop_staged(&mut primary(launch).await?, &prefix(&order.task)).await?)
}

/// Drops the collections whose names start with this.
pub(super) async fn drop_staged(client: &mut Client, prefix: &str) -> Result<(), WireError> {
    for item in catalog::items(client).await? {
        if item.at.name.starts_with(prefix) {
            drop_item(client, &item.at).await?;
        }
    }
    Ok(())
}

async fn drop_item(client: &mut Client, at: &Namespace) -> Result<(), WireError> {
    match client.run(&at.database, durable(doc! { "drop": at.name.as_str() })).await {
        Err(error) if error.has_code(code::NAMESPACE_NOT_FOUND) => Ok(()),
        result => result.map(drop),
    }
}

async fn require_loaded(live: &mut Client, at: &Namespace, uuid: &str) -> Result<(), TaskError> {
    let found = catalog::describe(live, at).await?.as_deref().and_then(catalog::uuid);
    if found.as_deref() == Some(uuid) {
        return Ok(());
    }
    Err(TaskError::Refused(format!("the staged collection {at} is gone: start the restore again")))
}

fn view_options(text: &str) -> Option<RawDocumentBuf> {
    RawDocumentBuf::from_bytes(hex::decode(text).ok()?).ok()
}

/// Whether an entry of `listCollections` is what was staged.
fn is_restored(listed: &RawDocument, source: &Source) -> bool {
    match source {
        Source::Collection { uuid, .. } => catalog::uuid(listed).as_ref() == Some(uuid),
        Source::View { options } => {
            let is_view = listed.get_str("type").is_ok_and(|kind| kind == VIEW);
            is_view && listed.get_document("options").is_ok_and(|found| hex::encode(found.as_bytes()) == *options)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_same_view(staged: RawDocumentBuf, found: RawDocumentBuf) -> bool {
        let source = Source::View { options: hex::encode(staged.as_bytes()) };
        is_restored(&rawdoc! { "type": "view", "options": found }, &source)
    }

    #[test]
    fn views_are_compared_by_their_bytes() {
        let not_a_number = f64::NAN;
        assert!(is_same_view(rawdoc! { "a": not_a_number }, rawdoc! { "a": not_a_number }));
        assert!(!is_same_view(rawdoc! { "a": 1, "b": 1 }, rawdoc! { "b": 1, "a": 1 }));
        assert!(!is_same_view(rawdoc! { "a": 1, "a": 2 }, rawdoc! { "a": 2 }));
    }
}
