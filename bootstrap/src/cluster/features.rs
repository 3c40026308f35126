//! The optional fields that the spec of every database has. The comments on them are the reference that people read.

use super::reader::{Found, Reader, Section};
use crate::backup::{Backup, Problem, RestoreFrom};
use policies::fault::FaultKind;
use schemars::JsonSchema;

/// The names of the fields of [`Features`].
pub(crate) const FIELDS: &[&str] = &["backup", "restoreFrom"];

/// The optional fields that every database's spec has.
#[derive(Debug, Clone, Default, PartialEq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Features {
    /// Where backups are stored. The policy sets their schedule and retention. A change starts a rolling restart.
    pub backup: Option<Backup>,
    /// The backup from which a new cluster gets its data. Requires `backup`.
    pub restore_from: Option<RestoreFrom>,
}

impl Reader {
    /// Reads the [`Features`] of a spec. An invalid field is reported and left out.
    pub(crate) fn features(&mut self, spec: &Section<'_>) -> Features {
        if spec.get("restoreFrom").is_some() {
            self.needed(spec, "backup", "restoreFrom reads from backup.destination");
        }
        Features {
            backup: spec.get("backup").and_then(|found| self.backup(&found)),
            restore_from: spec.get("restoreFrom").and_then(|found| self.restore_from(&found)),
        }
    }

    fn backup(&mut self, found: &Found<'_>) -> Option<Backup> {
        let fields = [
            "destination",
            "endpoint",
            "region",
            "credentialsSecret",
            "encryptionSecret",
            "ambientCredentials",
            "claim",
        ];
        let s = self.section(found, &fields)?;
        self.needed(&s, "destination", "add the line \"destination: s3://backups/shop\"");
        let ambient_credentials = s.get("ambientCredentials").and_then(|found| self.flag(&found));
        let mut text = |name| s.get(name).and_then(|found| self.text(&found));
        let backup = Backup {
            endpoint: text("endpoint"),
            region: text("region"),
            credentials_secret: text("credentialsSecret"),
            encryption_secret: text("encryptionSecret"),
            ambient_credentials,
            claim: text("claim"),
            destination: text("destination")?,
        };
        self.report(found, &s, backup.problems(self.profile, self.profile.data_dir));
        Some(backup)
    }

    fn restore_from(&mut self, found: &Found<'_>) -> Option<RestoreFrom> {
        let s = self.section(found, &["cluster", "backup"])?;
        let backup = s.get("backup").and_then(|found| self.text(&found));
        let cluster = self.needed(&s, "cluster", "name the cluster that wrote the backup")?;
        let from = RestoreFrom { cluster: self.text(&cluster)?, backup };
        self.report(found, &s, from.problems());
        Some(from)
    }

    fn report(&mut self, parent: &Found<'_>, section: &Section<'_>, problems: Vec<Problem>) {
        for Problem { field, rule, remedy } in problems {
            let (at, kind, found) = match section.get(field) {
                Some(found) => (found.node.at, FaultKind::OutOfBounds, "set"),
                None => (parent.node.at, FaultKind::Missing, "missing"),
            };
            self.fault(at, &format!("{}.{field}", parent.path), kind, found.into(), rule, remedy);
        }
    }
}
