//! How the object store keeps the objects of a backup. The comments on the fields are the reference that people read.

use super::{Backup, Problem, is_segment};
use crate::manifest::tree::{Map, map};
use crate::profile::Profile;
use crate::profile::rules::matches;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

const KMS_KEY: &str = "^[A-Za-z0-9][-A-Za-z0-9_.:/]*$";
const LONGEST_KMS_KEY: usize = 2048;

/// The KMS key and the storage class of new objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WriteOptions {
    /// The KMS key with which S3 or Google Cloud Storage encrypts new objects. Not available for search servers. Default:
    /// the bucket's setting.
    #[schemars(length(max = LONGEST_KMS_KEY), regex(pattern = KMS_KEY))]
    pub kms_key: Option<String>,
    /// The storage class or access tier of new chunks, such as `STANDARD_IA`. Archive classes are refused. Not available
    /// for search servers. Default: the bucket's setting.
    #[schemars(length(max = 63), regex(pattern = r"^[A-Za-z0-9_][-A-Za-z0-9_.=]*$"))]
    pub storage_class: Option<String>,
}

/// Where backups are stored.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[schemars(rename = "Backup")]
pub(crate) struct BackupSection {
    #[serde(flatten)]
    pub(crate) storage: Backup,
    #[serde(flatten)]
    pub(crate) options: WriteOptions,
    /// Required if there is neither `encryptionSecret` nor `kmsKey`, and so always for search servers. It restarts no member.
    encryption: Option<Encryption>,
}

/// The choice to store backups without a key.
#[derive(Debug, Clone, Copy, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
enum Encryption {
    /// Anyone who can read the destination can read all data and password hashes.
    None,
}

/// Whether objects of this S3 storage class or Azure access tier must be restored before they can be read.
pub fn is_archive_class(class: &str) -> bool {
    let class = class.to_ascii_uppercase();
    class == "GLACIER" || class.ends_with("ARCHIVE")
}

impl WriteOptions {
    /// Validates the options for a destination's URL.
    ///
    /// # Errors
    /// With the flag, the rule that it breaks and the remedy.
    pub fn check(&self, destination: &str) -> Result<(), String> {
        match self.problems(destination, false).first() {
            Some(problem) => Err(format!("{} must {}: {}", problem.flag(), problem.rule, problem.remedy)),
            None => Ok(()),
        }
    }

    /// Everything that is wrong with them.
    pub(crate) fn problems(&self, destination: &str, backs_up_itself: bool) -> Vec<Problem> {
        let mut problems = Vec::new();
        let mut refuse = |field, rule, remedy| problems.push(Problem { field, rule, remedy });
        for (field, is_set) in [("kmsKey", self.kms_key.is_some()), ("storageClass", self.storage_class.is_some())] {
            if is_set && backs_up_itself {
                refuse(field, "be omitted, because the server writes its own snapshots", "set it on the bucket");
            } else if is_set && destination.starts_with("file://") {
                refuse(field, "be omitted for a file:// destination", "remove it");
            }
        }
        if let Some(key) = &self.kms_key {
            if destination.starts_with("az://") {
                refuse(
                    "kmsKey",
                    "be omitted for an az:// destination",
                    "give the container a default encryption scope",
                );
            } else if key.len() > LONGEST_KMS_KEY || !matches(KMS_KEY, key) {
                refuse("kmsKey", "be a key's ID, alias, ARN or resource name", "for example, alias/backups");
            }
        }
        if let Some(class) = &self.storage_class {
            let remedy = "for example, STANDARD_IA, GLACIER_IR or Cool";
            // Google's archive class can be read at once.
            if is_archive_class(class) && !destination.starts_with("gs://") {
                refuse("storageClass", "be a class that can be read at once, not an archive", remedy);
            } else if class.len() > 63 || !is_segment(class) {
                refuse("storageClass", "be the name of a storage class", remedy);
            }
        }
        problems
    }

    /// Adds the variables to the pilot container.
    pub(crate) fn add_to_pilot(&self, pilot: &mut Map) {
        for (name, value) in
            [("PILOT_BACKUP_KMS_KEY", &self.kms_key), ("PILOT_BACKUP_STORAGE_CLASS", &self.storage_class)]
        {
            pilot.append("env", value.as_ref().map(|value| map! { "name": name, "value": value }));
        }
    }
}

/// The CEL rules for these fields of `backup`.
pub(super) fn validations(profile: &Profile) -> Vec<Value> {
    if profile.backs_up_itself {
        return vec![json!({
            "rule": "!has(self.kmsKey) && !has(self.storageClass)",
            "message": "kmsKey and storageClass are not available for this database: set them on the bucket",
        })];
    }
    vec![
        json!({
            "rule": "!has(self.encryption) || !has(self.encryptionSecret) && !has(self.kmsKey)",
            "message": "encryption must be omitted beside encryptionSecret or kmsKey",
        }),
        json!({
            "rule": "!has(self.kmsKey) || self.destination.startsWith('s3://') || self.destination.startsWith('gs://')",
            "message": "kmsKey needs an s3:// or gs:// destination",
        }),
        json!({
            "rule": "!has(self.storageClass) || !has(self.claim) && (self.destination.startsWith('gs://') || !self.storageClass.matches('(?i)^(glacier|.*archive)$'))",
            "message": "storageClass needs an object store, and a class that can be read at once, not an archive",
        }),
    ]
}
