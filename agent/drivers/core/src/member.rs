//! What the drivers share whose members have one data directory and a host name that outlives the pod.

use protocol::database::VolumeState;
use protocol::id::DatabaseIdentity;
use serde::{Deserialize, Serialize};
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// Between two probes during an operation, whose steps wait until every member has seen the last one.
pub const OPERATION_PROBE_EVERY: Duration = Duration::from_millis(200);

/// The directories that the pilot keeps on the volume.
pub const RESERVED: [&str; 4] = ["pilot", "launcher", "retired", "staged"];

/// A certificate with its key and authority.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Certificate {
    /// A mounted Secret with `tls.crt`, `tls.key` and `ca.crt`.
    pub secret: PathBuf,
}

impl Certificate {
    /// The certificate in this mounted Secret.
    pub fn new(secret: PathBuf) -> Self {
        Self { secret }
    }
}

/// The errors in the settings `volume` and `config`.
pub fn check_directories(volume: &Path, config: &Path) -> Vec<String> {
    let mut errors = Vec::new();
    for (name, path) in [("volume", volume), ("config", config)] {
        if !path.is_absolute() {
            errors.push(format!("`{name}` is `{}`, but must be an absolute path", path.display()));
        }
    }
    errors
}

/// The error in the setting `data`, for a database whose directory may be nested.
pub fn check_data_path(data: &str) -> Option<String> {
    let is_reserved = data.split('/').next().is_some_and(|first| RESERVED.contains(&first));
    let descends = data.split('/').all(|part| !["", ".", ".."].contains(&part));
    if data.is_empty() || (descends && !is_reserved) {
        return None;
    }
    Some(format!("`data` is `{data}`, but must be empty or a relative path such as `data/db`"))
}

/// The error in the settings `domain` and `peer_address`, of which exactly one is needed.
pub fn check_address(domain: Option<&str>, peer_address: Option<IpAddr>) -> Option<String> {
    if domain.is_some() != peer_address.is_some() {
        return None;
    }
    Some("set `domain` to the DNS name of the headless Service, and leave out `peer_address`".to_owned())
}

/// The directory that the setting `data` names.
pub fn data_directory(volume: &Path, data: &str) -> PathBuf {
    if data.is_empty() { volume.to_owned() } else { volume.join(data) }
}

/// The state of a volume as the pilot must see it. An adopted member starts on data that no pilot knows, and is named once it serves.
pub fn as_reported(state: VolumeState, is_adopted: bool, known: Option<&DatabaseIdentity>) -> VolumeState {
    if matches!(state, VolumeState::Holds(_)) && is_adopted && known.is_none() {
        return VolumeState::HoldsUnknown;
    }
    state
}

/// Runs `work` on a thread that may block.
pub async fn unblocked<F: Send + 'static, T: Send + 'static>(
    files: F,
    work: impl FnOnce(&F) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(move || work(&files)).await.map_err(io::Error::other)?
}

/// Completes at `early`, or when `called` is notified. For [`Driver::probe_due`](crate::Driver::probe_due).
pub async fn next_probe(early: Option<Instant>, called: &Notify) {
    match early {
        Some(at) => drop(timeout_at(at, called.notified()).await),
        None => called.notified().await,
    }
}
