//! A destination that a cluster only reads: `restoreFrom.source` or `follow.archive`.

use super::{Backup, Problem};
use crate::manifest::tree::{Map, map};
use crate::pod;
use crate::profile::Profile;
use std::path::Path;

/// The names under which a pod gets such a destination.
pub(crate) struct SourceNames {
    variable_prefix: &'static str,
    credentials: &'static str,
    credentials_at: &'static str,
    keys: &'static str,
    keys_at: &'static str,
    claim: &'static str,
}

pub(crate) const RESTORE: SourceNames = SourceNames {
    variable_prefix: "PILOT_RESTORE",
    credentials: "pilot-restore-credentials",
    credentials_at: "/etc/pilot/restore-credentials",
    keys: "pilot-restore-keys",
    keys_at: "/etc/pilot/restore-keys",
    claim: "pilot-restore",
};

pub(crate) const FOLLOW: SourceNames = SourceNames {
    variable_prefix: "PILOT_FOLLOW",
    credentials: "pilot-follow-credentials",
    credentials_at: "/etc/pilot/follow-credentials",
    keys: "pilot-follow-keys",
    keys_at: "/etc/pilot/follow-keys",
    claim: "pilot-follow",
};

/// Everything that is wrong with it, beside the cluster's `own` destination.
pub(crate) fn problems(source: &Backup, own: &Backup, profile: &Profile, data: &str) -> Vec<Problem> {
    let mut problems = source.problems(profile, data);
    if let (Some(one), Some(other)) = (source.directory(), own.directory())
        && (Path::new(one).starts_with(other) || Path::new(other).starts_with(one))
    {
        let rule = "not overlap the backup destination";
        problems.push(Problem { field: "destination", rule, remedy: "for example, file:///source" });
    }
    let is_same_store = source.directory().is_none()
        && source.destination.split(':').next() == own.destination.split(':').next()
        && source.endpoint == own.endpoint
        && source.region == own.region;
    if profile.backs_up_itself && !is_same_store {
        let rule = "be in the same object store as the backups, because the server reads both with one client";
        problems.push(Problem { field: "destination", rule, remedy: "give it the same scheme, endpoint and region" });
    }
    problems
}

impl SourceNames {
    /// Adds the variables and the read-only mounts to the pilot container.
    pub(crate) fn add_to_pilot(&self, source: &Backup, pilot: &mut Map) {
        for (name, value) in [
            ("DESTINATION", Some(source.destination.as_str())),
            ("ENDPOINT", source.endpoint.as_deref()),
            ("REGION", source.region.as_deref()),
            ("AMBIENT_CREDENTIALS", (source.ambient_credentials == Some(true)).then_some("true")),
            ("CREDENTIALS", source.credentials_secret.as_ref().map(|_| self.credentials_at)),
            ("ENCRYPTION_KEYS", source.encryption_secret.as_ref().map(|_| self.keys_at)),
        ] {
            let name = format!("{}_{name}", self.variable_prefix);
            pilot.append("env", value.map(|value| map! { "name": name, "value": value }));
        }
        pilot.append(
            "volumeMounts",
            source.credentials_secret.as_ref().map(|_| pod::reads(self.credentials, self.credentials_at)),
        );
        pilot.append("volumeMounts", source.encryption_secret.as_ref().map(|_| pod::reads(self.keys, self.keys_at)));
        pilot.append("volumeMounts", source.directory().map(|path| pod::reads(self.claim, path)));
    }

    /// The pod's additional volumes.
    pub(crate) fn volumes(&self, source: &Backup) -> Vec<Map> {
        let claim =
            |name| map! { "name": self.claim, "persistentVolumeClaim": map! { "claimName": name, "readOnly": true } };
        let volumes = [
            source.credentials_secret.as_ref().map(|name| pod::secret_volume(self.credentials, name)),
            source.encryption_secret.as_ref().map(|name| pod::secret_volume(self.keys, name)),
            source.claim.as_ref().map(claim),
        ];
        volumes.into_iter().flatten().collect()
    }
}
