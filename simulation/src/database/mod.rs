//! The registry of the databases that a sandbox can run.
//!
//! A family is a folder here, with an [`Entry`] for each product and an implementation of [`Server`] and [`Client`]. Code outside
//! these folders uses those three, and never asks which database it has.

pub mod cassandra;
pub mod etcd;
pub mod model;
pub mod mongodb;
pub mod mysql;
pub mod postgresql;
pub mod search;

mod client;
mod entry;
mod server;

pub use client::{Client, ClientError};
pub use entry::Entry;
pub use server::{Pod, Server};

pub(crate) use client::Connecting;

/// Every database, in the order of `sandbox --help`.
#[rustfmt::skip]
pub static ALL: &[&Entry] = &[
    &cassandra::ENTRY,
    &model::ENTRY,
    &model::WITH_PRIMARY,
    &search::OPENSEARCH,
    &search::ELASTICSEARCH,
    &etcd::ENTRY,
    &mongodb::ENTRY,
    &mysql::ENTRY,
    &postgresql::ENTRY,
];

/// The databases of `sandbox chaos --life`.
pub(crate) static LIVES: &[&crate::chaos::life::Subject] = &[&mongodb::LIFE, &mysql::LIFE, &postgresql::LIFE];

/// What `sandbox` runs without `--database`.
pub(crate) static SANDBOX_DEFAULT: &Entry = &cassandra::ENTRY;

/// What `bench` runs unless a family's flag selects another database.
pub(crate) static BENCH_DEFAULT: &Entry = &model::ENTRY;

/// The database with this value of `--database`.
pub fn named(name: &str) -> Option<&'static Entry> {
    ALL.iter().copied().find(|entry| entry.name == name)
}
