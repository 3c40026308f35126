//! What pilots say to each other, to their launcher and to durable storage.
//!
//! Nothing here does IO or decides: these are the words of the mesh, and the one codec that turns them into bytes.
//! Types that carry a rule can only be built in a way that keeps it.

pub mod admin;
pub mod archive;
pub mod backup;
pub mod cause;
pub mod codec;
pub mod coverage;
pub mod database;
pub mod datacenter;
pub mod defaults;
pub mod epoch;
pub mod factors;
pub mod handled;
pub mod health;
pub mod id;
pub mod job;
pub mod keys;
pub mod launcher;
pub mod maintenance;
pub mod message;
pub mod named_call;
pub mod order;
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
pub mod stale;
pub mod standby;
pub mod time;
pub mod tolerance;
pub mod traffic;
pub mod unreplicated;
pub mod upgrade_pause;
pub mod view;
