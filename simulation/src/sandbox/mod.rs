//! Real pilots and real databases as processes of this machine.

pub(crate) mod addresses;
pub mod backups;
pub mod certificates;
pub(crate) mod cgroup;
pub(crate) mod chapters;
pub mod cli;
pub mod client;
pub mod control;
pub mod direct;
pub(crate) mod disk;
pub mod distribution;
pub mod engine;
pub mod home;
pub(crate) mod ip_family;
mod ipv6;
pub mod layout;
pub mod manifests;
pub mod multicall;
pub mod process;
pub(crate) mod process_tree;
pub(crate) mod python;
pub mod relay;
mod relocation;
pub(crate) mod routing;
pub mod running;
pub mod s3;
pub(crate) mod secrets;
pub mod show;
pub mod stop;
pub mod tour;
pub(crate) mod unprivileged;
pub mod up;
pub(crate) mod write_service;

pub use crate::database::search::servers as search;
