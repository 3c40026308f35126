//! Backups: the files of one locked member, which its pilot uploads.
//!
//! A restore downloads them, and lets a private server replay the oplog. The coordinator then reseeds the cluster from the
//! result. A restore of a part copies collections from that server into the live replica set instead.

pub(crate) mod catalog;
mod damage;
mod drills;
pub(crate) mod files;
mod followers;
pub(crate) mod handover;
pub(crate) mod lock;
pub(crate) mod need;
mod offline;
pub(crate) mod query;
mod restore;
pub(crate) mod selection;
pub(crate) mod server;
mod snapshot;
pub(crate) mod staging;
mod standby;

pub(crate) use offline::Offline;
pub(crate) use snapshot::Copied;

use crate::Mongo;
use crate::wire::{Client, WireError, within};
use driver_core::backup::format::{Marker, MemberSummary};
use driver_core::backup::{Result, single};
use files::Moment;
use protocol::backup::Failure;
use std::time::Duration;

/// The limit for a question to a live server.
const ANSWER_WITHIN: Duration = Duration::from_secs(120);

/// What every step works with.
type Task<'a> = single::Task<'a, Mongo>;

/// The one member of a MongoDB backup.
struct Contents<'a> {
    host: &'a str,
    summary: &'a MemberSummary,
    moment: Moment,
}

impl<'a> Contents<'a> {
    fn of(marker: &'a Marker) -> Result<Self> {
        let contents = marker.members.first_key_value().and_then(|(host, summary)| {
            let moment = Moment::parse(&summary.member.schema_version)?;
            Some(Self { host, summary, moment })
        });
        contents.ok_or_else(|| Failure::permanent(format!("backup {} is not of MongoDB: name another", marker.name)))
    }
}

/// Gives a question to a live server its time limit.
async fn ask<T>(question: impl Future<Output = std::result::Result<T, WireError>>) -> Result<T> {
    within(ANSWER_WITHIN, question).await.map_err(Failure::transient)
}

async fn local(task: &Task<'_>) -> Result<Client> {
    ask(task.driver.connect(task.context.address)).await
}

async fn primary(task: &Task<'_>) -> Result<Client> {
    let access = &task.driver.access;
    let endpoint = ask(server::primary(access, task.context.address)).await?;
    ask(access.connect_as_either(&endpoint)).await
}
