//! The field `pooler`. The comments on the fields are the reference that people read.

use super::Resources;
use super::reader::{Found, Reader};
use super::spec::Seconds;
use crate::constraint::IMAGE;
use schemars::JsonSchema;
use serde::Deserialize;

/// For how long a client keeps a connection to the primary.
#[derive(Debug, Clone, Copy, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum PoolMode {
    /// Until its transaction ends.
    Transaction,
    /// Until it disconnects.
    Session,
}

/// A pool of connections to the primary, and one to the replicas.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Pooler {
    /// An image with PgBouncer 1.18 or later in `PATH`, and 1.21 or later for prepared statements. Its entry point is not run.
    #[schemars(extend("x-check" = IMAGE, "x-missing" = "name an image that has the pooler"))]
    pub(super) image: String,
    /// With `session`, `SET` and `LISTEN` work, but a switchover closes the connections. Default: `transaction`.
    pub(super) mode: Option<PoolMode>,
    /// The number of pods. Default: `2`.
    #[schemars(range(min = 1, max = 20))]
    pub(super) replicas: Option<u32>,
    /// The connections that each pod opens to the primary, for all users of one database together. Default: `20`.
    #[schemars(range(min = 1, max = 1000))]
    pub(super) pool_size: Option<u32>,
    /// The clients that each pod admits. Default: `1000`.
    #[schemars(range(min = 1, max = 50000))]
    pub(super) max_clients: Option<u32>,
    /// Adds a disruption budget, so that drains evict one pod at a time. Default: `false`.
    pub(super) disruption_budget: Option<bool>,
    /// How long a terminating pod may go on serving its clients, from `60s` to `24h`. Default: `60s`.
    pub(super) grace: Option<Seconds>,
    /// Each pod's resources. Default: those of the pilot.
    pub(super) resources: Option<Resources>,
}

/// The rules for the field `pooler` of a spec.
pub(crate) fn validate(reader: &mut Reader, spec: &Found<'_>) {
    let Some(found) = spec.get("pooler") else { return };
    if spec.get("users").is_none_or(|users| users.items().is_empty()) {
        reader.beyond(&found, "come with `users`, because it admits only those", "declare one");
    }
    super::validate::grace(reader, &found);
    super::validate::resources(reader, &found);
}
