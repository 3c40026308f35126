//! The `OpenSearchCluster` and `ElasticsearchCluster` resources.
//!
//! The comments here are the reference that people read. Words in braces are filled in from the profile.

use super::pools::Pool;
use super::security::{Authentication, Tls};
use crate::access::declared::{DeclaredUser, MOST_ENTRIES};
use crate::access::schema::DeclaredJson;
use crate::constraint::{Check, IMAGE, LABELS};
use crate::manifest::Map;
use crate::resource::{Apart, Quantity, Resources, Seconds, SharedSpec};
use schemars::JsonSchema;
use serde::Deserialize;

const POOLS: Check<'_> = Check::Length("be a list of 1 to 16 pools", "for example, [{ name: main, members: 3 }]");
const JVM_OPTION: Check<'_> = Check::Pattern(
    "contain no whitespace, because the server's start script splits options there",
    "write one option per item",
);
/// A leading dash would make it an option of the plugin tool.
const PLUGIN: Check<'_> =
    Check::Pattern("be a plugin's name, Maven coordinates or URL", "write one plugin per item, such as analysis-icu");
const KEYSTORE: Check<'_> =
    Check::Text(LABELS, "be the name of a Secret", "put the entries in a Secret, and list its name");

/// The desired state of the cluster.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    /// The number of members, 1 to 1000 and within the policy's `scale.bounds`. Every member has all roles, so it takes
    /// three to tolerate the loss of one. To scale, change it and deploy (docs/tasks/scale.md). Default: `3`. Set
    /// either this or `pools`.
    #[schemars(range(min = 1, max = 1000))]
    pub(super) members: Option<u32>,
    /// One StatefulSet per pool, at most 16. The first has the cluster's name, must be eligible as the manager, and cannot
    /// be removed. The pilots create the others as `NAME-POOL`, and decommission the members of a pool that you remove.
    /// The resource is then stored in Kubernetes, so install the CRDs with `pilot crd`.
    #[schemars(length(min = 1, max = 16))]
    #[schemars(extend("x-check" = POOLS))]
    pub(super) pools: Option<Vec<Pool>>,
    /// The {database} version: {versions}. Default: `{version}`.
    pub(super) version: Option<String>,
    /// The {database} image: the official one, or one built from it. Default: `{image}:VERSION`.
    #[schemars(extend("x-check" = IMAGE))]
    pub(super) image: Option<String>,
    #[serde(flatten)]
    pub(super) shared: SharedSpec,
    /// The {database} container's resources. `limits.memory` is required because the heap size is derived from it.
    pub(super) resources: Resources,
    /// The Java heap size (minimum and maximum) in `M` or `G`, where `4G` is 4 GiB. At most three quarters of the
    /// memory limit. Default: about half the limit, computed when the server starts.
    #[schemars(with = "Option<String>", regex(pattern = r"^[0-9]{1,6}[MG]$"))]
    pub(super) heap: Option<Quantity>,
    /// Extra JVM options, one per item and without whitespace.
    #[schemars(inner(regex(pattern = r"^\S+$")))]
    #[schemars(extend("x-check" = JVM_OPTION))]
    pub(super) jvm_options: Option<Vec<String>>,
    /// Your own `{config}` settings, with dotted or nested names. A change starts a rolling restart. Node names,
    /// addresses, seeds and the data path are ignored. Other settings that the pilot manages (roles, ports, TLS) are rejected.
    pub(super) settings: Option<Map>,
    /// Dynamic settings, with dotted or nested names. The pilots apply them as persistent cluster settings without a
    /// restart, in about a minute, and reset those that you remove.
    pub(super) cluster_settings: Option<Map>,
    /// Plugins to install when a container starts: official names, Maven coordinates or URLs. A change starts a rolling
    /// restart. A member cannot start while the download fails, so prefer your own image in production.
    #[schemars(inner(regex(pattern = r"^[A-Za-z0-9]\S*$")))]
    #[schemars(extend("x-check" = PLUGIN))]
    pub(super) plugins: Option<Vec<String>>,
    /// The names of Secrets whose entries are added to the server's keystore. Each key is the name of a secure setting.
    /// After you change a Secret's content, run `kubectl rollout restart`.
    #[schemars(inner(regex(pattern = r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$")))]
    #[schemars(extend("x-check" = KEYSTORE))]
    pub(super) keystore: Option<Vec<String>>,
    /// Password authentication. Requires `tls`. With `secure: false` and neither, any client that can connect has full access. Choose at
    /// creation: security cannot be enabled or disabled later.
    pub(super) authentication: Option<Authentication>,
    /// Internode and client TLS. Requires `authentication`.
    pub(super) tls: Option<Tls>,
    /// The pods' termination grace period, in which a member that is scaled in moves its shards away. If it runs out,
    /// that resumes in a new pod. 60 s to 24 h, in whole seconds. Default: `600s`.
    pub(super) grace: Option<Seconds>,
    /// How members are spread over nodes and zones.
    pub(super) spread: Option<Spread>,
    /// Up to 64 users, each with a Secret for an application (docs/tasks/users.md). The `database` `shop` stands for the
    /// indices, aliases and data streams `shop` and `shop-*`. Removing an entry locks the user, and drops nothing. Default: none.
    #[schemars(length(max = MOST_ENTRIES))]
    #[schemars(extend("x-check" = Check::Entries))]
    pub(super) users: Option<Vec<DeclaredUser>>,
    /// Up to 64 ingest pipelines, which the pilots apply without a restart. Removing an entry deletes nothing.
    #[schemars(length(max = MOST_ENTRIES))]
    #[schemars(extend("x-check" = Check::Entries))]
    pub(super) ingest_pipelines: Option<Vec<DeclaredJson>>,
    /// Up to 64 component templates, which the pilots apply without a restart. Removing an entry deletes nothing.
    #[schemars(length(max = MOST_ENTRIES))]
    #[schemars(extend("x-check" = Check::Entries))]
    pub(super) component_templates: Option<Vec<DeclaredJson>>,
    /// Up to 64 index templates, which the pilots apply without a restart. Removing an entry deletes nothing.
    #[schemars(length(max = MOST_ENTRIES))]
    #[schemars(extend("x-check" = Check::Entries))]
    pub(super) index_templates: Option<Vec<DeclaredJson>>,
}

/// How members are spread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, JsonSchema)]
pub(super) struct Spread {
    /// Spreading over nodes. With fewer nodes than members, as on kind, use `preferred`. Default: `required`.
    pub(super) nodes: Option<Apart>,
    /// Spreading over zones. It places pods only: a shard's copies may still share a zone. With `required`, a pod whose
    /// volume is bound to one zone stays Pending while another zone has too few members. Default: `preferred`.
    pub(super) zones: Option<Apart>,
}
