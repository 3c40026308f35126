//! Rings of several datacenters on this machine, and the end-to-end tests that run on them.
//!
//! A datacenter is either a sandbox with its own Kubernetes API, or plain processes that stand for VMs. Each has its own range of
//! loopback addresses.

mod cql;
mod entry_point;
mod indexes;
pub mod lines;
mod members;
mod piloted;
mod plain;
mod rebuild;
pub(super) mod rebuild_benchmark;
mod ring;
mod site;
mod wait;
mod writer;

use crate::database::ClientError;
use crate::scenario::must;

type Outcome<T = ()> = Result<T, ClientError>;

/// A role and its password.
type Login = (String, String);

fn ensure(holds: bool, message: impl Into<String>) -> Outcome {
    Ok(must(holds, message)?)
}
