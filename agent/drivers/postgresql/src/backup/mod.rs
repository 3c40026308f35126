//! Backups: the files of a running standby, with the WAL that makes them consistent.
//!
//! A restore downloads them, and lets a private server recover them. The coordinator then reseeds the cluster from the result.
//! A restore of a part copies databases or tables from that server into the live cluster instead.

mod damage;
mod description;
mod drills;
pub(crate) mod files;
pub(crate) mod handover;
mod offline;
mod omitted;
mod pages;
pub(crate) mod part;
pub(crate) mod primary;
mod reseed;
mod restore;
mod snapshot;
mod standby;
pub(crate) mod tables;

pub(crate) use description::wal_of;
pub(crate) use offline::Offline;
pub(crate) use primary::upstream;

type Task<'a> = driver_core::backup::single::Task<'a, crate::Postgresql>;
