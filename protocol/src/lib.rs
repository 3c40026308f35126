//! What pilots say to each other, to their launcher and to durable storage.
//!
//! Nothing here does IO or decides. The types are plain: a fact is a field, and a command is a variant. Where the stored or sent
//! form differs from its type, only the module `format` knows it, and decodes it once, when it reads.

pub mod admin;
pub mod archive;
pub mod backup;
pub mod cause;
pub mod codec;
pub mod command;
pub mod coverage;
pub mod database;
pub mod datacenter;
pub mod defaults;
pub mod epoch;
pub mod factors;
mod format;
pub mod handled;
pub mod health;
pub mod id;
pub mod job;
pub mod keys;
pub mod launcher;
pub mod load_history;
pub mod maintenance;
pub mod message;
pub mod named_call;
pub mod overview;
pub mod primary;
pub mod promise;
pub mod rebuild;
pub mod record;
pub mod recovery;
pub mod regroup;
pub mod removal;
pub mod repair;
pub mod report;
pub mod request;
pub mod reseed;
pub mod restore;
pub mod scaling;
pub mod search;
pub mod shared;
pub mod standby;
pub mod time;
pub mod tolerance;
pub mod traffic;
pub mod unreplicated;
pub mod upgrade_pause;
pub mod view;
