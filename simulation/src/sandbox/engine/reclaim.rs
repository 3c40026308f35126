//! A deleted PVC takes its data with it, unless its PersistentVolume has the reclaim policy `Retain`.
//!
//! A volume's directory is named after its PVC, so the next PVC of that name would find the data. The directory is emptied when its
//! next pod starts, because the processes of a force-deleted pod may write to it until then.

use crate::kubernetes::{KindId, ModelApi};
use crate::sandbox::layout::Layout;
use crate::sandbox::manifests::CLAIM;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::{fs, io};

#[derive(Default)]
pub(super) struct Reclaimer {
    /// The PVC of each PersistentVolume, by name.
    volumes: BTreeMap<String, String>,
    /// The PVCs whose directory still has the data of a deleted volume.
    deleted: BTreeSet<String>,
}

impl Reclaimer {
    /// Notes the volumes that have gone since the last call.
    pub(super) fn follow(&mut self, api: &ModelApi) {
        let mut present = BTreeMap::new();
        for volume in api.store().list(KindId::VOLUMES, None) {
            if let (Some(name), Some(claim)) =
                (volume["metadata"]["name"].as_str(), volume["spec"]["claimRef"]["name"].as_str())
            {
                present.insert(name.to_owned(), claim.to_owned());
            }
        }
        for (volume, claim) in std::mem::replace(&mut self.volumes, present) {
            if !self.volumes.contains_key(&volume) {
                self.deleted.insert(claim);
            }
        }
    }

    /// Empties this pod's directory if its volume was deleted. The directory itself stays, because it may be a mount point.
    pub(super) fn prepare(&mut self, layout: &Layout, pod: &Value) -> io::Result<()> {
        let claim = format!("{CLAIM}-{}", pod["metadata"]["name"].as_str().unwrap_or_default());
        let directory = layout.volume(&claim);
        if !self.deleted.remove(&claim) || !directory.exists() {
            return Ok(());
        }
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                fs::remove_dir_all(entry.path())?;
            } else {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::{DeleteOptions, ModelTime, controllers};
    use serde_json::json;

    #[test]
    fn data_goes_with_its_pvc_and_only_once() {
        let folder = tempfile::tempdir().unwrap();
        let layout = Layout::new(folder.path());
        let data = layout.volume("data-db-0").join("rows");
        let pod = json!({ "metadata": { "name": "db-0" } });
        let mut api = ModelApi::new(1);
        let mut reclaimer = Reclaimer::default();
        let mut keeps_data = |api: &mut ModelApi| {
            fs::create_dir_all(&data).unwrap();
            while controllers::reconcile_all(api, ModelTime(0)) {}
            reclaimer.follow(api);
            reclaimer.prepare(&layout, &pod).unwrap();
            data.exists()
        };
        let claim = json!({
            "metadata": { "name": "data-db-0", "namespace": "default" },
            "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
        });
        api.create(ModelTime(0), "user", KindId::CLAIMS, claim).unwrap();
        assert!(keeps_data(&mut api));
        api.delete(ModelTime(0), "user", KindId::CLAIMS, "default", "data-db-0", &DeleteOptions::default()).unwrap();
        assert!(!keeps_data(&mut api));
        assert!(keeps_data(&mut api));
    }
}
