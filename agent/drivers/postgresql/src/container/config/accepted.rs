//! The user's last settings and rules that the server has accepted. They are on the volume, so that a faulty change does not
//! become an outage when the pods restart.

use crate::access::PRIVATE;
use crate::volume::Files;
use serde::{Deserialize, Serialize};
use std::io;

const FILE: &str = "postgresql-accepted";
/// Twice the size of the largest ConfigMap.
const LARGEST: u64 = 2 << 20;
/// A larger `pg_hba.conf` is not stored, because it could make the whole file too large to read.
pub(super) const LARGEST_RULES: usize = 128 << 10;

#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Accepted {
    pub(super) settings: Option<Vec<(String, String)>>,
    pub(super) hba: Option<String>,
    /// The data directory's `pg_hba.conf`, with the files that it includes.
    pub(super) data_hba: Option<Vec<u8>>,
}

impl Accepted {
    /// A missing or damaged file counts as empty.
    pub(super) fn read(files: &Files) -> Self {
        let bytes = files.volume().read(&files.root.join(FILE), LARGEST).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    /// A failure, as on a full volume, is only logged.
    pub(super) fn write(&self, files: &Files) {
        let text = serde_json::to_vec(self).map_err(io::Error::other);
        if let Err(error) = text.and_then(|text| files.volume().replace(&files.root.join(FILE), &text, PRIVATE)) {
            tracing::warn!(%error, "cannot store the accepted settings");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepted_settings_outlast_the_process_and_are_not_data() {
        let volume = tempfile::tempdir().unwrap();
        let files = Files::new(volume.path(), "data");
        assert_eq!(Accepted::read(&files), Accepted::default());
        let hba = Some("host all app all reject".to_owned());
        let accepted = Accepted { settings: Some(Vec::new()), hba, data_hba: Some(b"local all all trust".to_vec()) };
        accepted.write(&files);
        assert_eq!(Accepted::read(&files), accepted);
        assert!(files.servers_entries().unwrap().is_empty());
    }
}
