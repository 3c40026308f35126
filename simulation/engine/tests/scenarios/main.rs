//! Named runs of the simulator: what must hold, as sentences. The invariants are checked after every step of each.

mod adoption;
mod backups;
mod cores;
mod databases;
mod documents;
mod elasticsearch;
mod etcd;
mod fronts;
mod jobs;
mod join_retries;
mod large;
mod leading;
mod maintenance;
mod membership;
mod models;
mod mongodb;
mod mysql;
mod network;
mod pairs;
mod pilots;
mod pools;
mod racks;
mod searching;
mod slow_api;
mod support;
mod versions;
