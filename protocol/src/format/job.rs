//! A rebuild has the kind `unknown`, and a prefix in its name.

use crate::id::{OperationId, PilotName};
use crate::job::{Checkpoint, JobAssignment, JobKind, JobState, JobStatus};
use crate::rebuild::REBUILD_PREFIX;
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};

fn read_kind(stored: JobKind, job: &OperationId) -> JobKind {
    if stored == JobKind::Unknown && job.as_str().starts_with(REBUILD_PREFIX) { JobKind::Rebuild } else { stored }
}

/// Implements `Serialize` and `Deserialize` for a struct with the fields `job` and `kind`.
macro_rules! stored_job {
    ($plain:ty, $stored:ident) => {
        impl Serialize for $plain {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let Self { job, kind, .. } = self;
                let stored = if *kind == JobKind::Rebuild { JobKind::Unknown } else { *kind };
                if read_kind(stored, job) != *kind {
                    return Err(ser::Error::custom(format!("{kind} {job} would be read back as another kind of job")));
                }
                $stored::serialize(self, serializer)
            }
        }

        impl<'de> Deserialize<'de> for $plain {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let stored = $stored::deserialize(deserializer)?;
                Ok(Self { kind: read_kind(stored.kind, &stored.job), ..stored })
            }
        }
    };
}

stored_job!(Checkpoint, StoredCheckpoint);
stored_job!(JobStatus, SentStatus);
stored_job!(JobAssignment, SentAssignment);

#[derive(Serialize, Deserialize)]
#[serde(remote = "Checkpoint")]
struct StoredCheckpoint {
    job: OperationId,
    kind: JobKind,
    ring: String,
    last: Option<String>,
    done: u32,
    total: u32,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "JobStatus", rename_all = "camelCase")]
struct SentStatus {
    job: OperationId,
    kind: JobKind,
    state: JobState,
    pieces_done: u32,
    pieces_total: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    piece: Option<String>,
    #[serde(default)]
    failures: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "JobAssignment", rename_all = "camelCase")]
struct SentAssignment {
    job: OperationId,
    kind: JobKind,
    member: Option<PilotName>,
    members_done: u32,
    members_total: u32,
    step: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    scope: Option<String>,
}
