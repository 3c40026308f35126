//! Backups: a local clone of one member, which its pilot uploads.
//!
//! A restore downloads it, and lets a private server recover it and replay the binary log. The coordinator then reseeds the
//! cluster from the result. A restore of a part copies tables from that server into the live group instead.

pub(crate) mod catalog;
mod damage;
mod description;
mod drills;
pub(crate) mod files;
pub(crate) mod handover;
pub(crate) mod notes;
mod offline;
mod redaction;
mod restore;
pub(crate) mod selection;
pub(crate) mod server;
mod snapshot;
mod standby;
mod unlogged;

pub(crate) use offline::Offline;

/// What every step works with.
type Task<'a> = driver_core::backup::single::Task<'a, crate::Mysql>;
