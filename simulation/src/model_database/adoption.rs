//! Volumes of a cluster that was formed without pilots, so that a large one can start without a join for each member.

use super::disk::{Disk, Notes, Stage};
use driver_model::{DATA, ProcessConfig};
use std::net::IpAddr;
use std::path::Path;
use std::{fs, io};

/// The file with the seed's address. A pilot gives an adopted database no seeds.
const SEED: &str = "adoption-seed";

/// Leaves data without a host ID on the volume, which is what a pilot sees on a Cassandra volume before adoption.
pub(crate) fn prepare(volume: &Path, seed: IpAddr) -> io::Result<()> {
    fs::create_dir_all(volume.join(DATA))?;
    fs::write(volume.join(DATA).join(SEED), seed.to_string())
}

/// Turns a prepared volume into that of a member, and configures its seed. Leaves any other volume alone.
pub(super) fn open(config: &mut ProcessConfig) -> io::Result<()> {
    let path = config.volume.join(DATA).join(SEED);
    if !path.exists() {
        return Ok(());
    }
    config.seeds.push(fs::read_to_string(&path)?.parse().map_err(io::Error::other)?);
    fs::remove_file(path)?;
    let (disk, ..) = Disk::open(&config.volume, false).map_err(io::Error::other)?;
    let cluster = config.cluster.clone();
    disk.note(&Notes { cluster, stage: Stage::Member, generation: 1, replication: None, ring: Vec::new() })
}
