//! Reads the parts of the cluster state that the pilot needs. Mappings and index settings are never fetched as a whole.

use super::client::{ApiError, Client};
use super::cluster_settings::{APPLIED, ClusterSettings, EXCLUDE, HOLD};
use super::routing::{self, RoutingTable};
use super::{Product, active_shards, cluster_filters, placement};
use hyper::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use policies::world::version::Version;
use protocol::id::DatabaseIdentity;
use protocol::search::{Health, HealthStatus, Roles, holds_data, is_manager_eligible};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use steps::database::search::zone::Zones;
use steps::database::search::{AdminView, DynamicSettings, Node};

/// The ID of the block that is in place until the manager has loaded the cluster state from disk.
const NOT_RECOVERED: &str = "1";
/// The ID of OpenSearch's block `cluster.blocks.create_index`.
const NO_NEW_INDICES: &str = "10";
/// The most bytes of names in one URL. The server's limit for the request line is 4 kB.
pub(super) const NAMES_PER_REQUEST: usize = 2_000;

/// Reads the cluster state through one node.
#[derive(Debug, Clone)]
pub(super) struct Reader {
    product: Product,
    /// The node that answers.
    pub(super) node: DatabaseIdentity,
    pub(super) version: String,
    /// Whether the node's own copy is read, which may lag but costs the manager nothing.
    local: bool,
    /// Elasticsearch 9.1 and later always answer from the node's own copy, and log a warning if the request says which to use.
    always_local: bool,
}

/// The few bytes that show whether the cluster state has changed.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Head {
    pub(super) cluster_uuid: String,
    pub(super) state_uuid: String,
    master_node: Option<DatabaseIdentity>,
    #[serde(default)]
    blocks: Blocks,
}

#[derive(Debug, Clone, Default, Deserialize)]
struct Blocks {
    #[serde(default)]
    global: BTreeMap<String, IgnoredAny>,
}

impl Head {
    /// Whether a manager is elected and has recovered the cluster state. Until then, settings and shards are missing from it.
    pub(super) fn is_usable(&self) -> bool {
        self.master_node.is_some() && !self.blocks.global.contains_key(NOT_RECOVERED)
    }

    /// Whether the server refuses to create any index.
    pub(super) fn blocks_new_indices(&self) -> bool {
        self.blocks.global.contains_key(NO_NEW_INDICES)
    }
}

/// One version of the cluster state.
#[derive(Debug, Clone)]
pub(super) struct Snapshot {
    pub(super) head: Head,
    pub(super) view: AdminView,
    pub(super) health: Health,
    pub(super) zones: Zones,
    /// The number of data nodes needed to hold every copy of every index.
    pub(super) copies: u32,
    pub(super) settings: ClusterSettings,
    pub(super) has_failed_allocations: bool,
    /// False if a node that is not a member did not report its roles.
    pub(super) knows_roles: bool,
    /// When to read it again, if the server did not explain in time why replicas are unassigned.
    pub(super) retry_at: Option<std::time::Instant>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct State {
    nodes: BTreeMap<DatabaseIdentity, NodeInfo>,
    routing_table: RoutingTable,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NodeInfo {
    name: String,
    version: String,
    roles: Roles,
    attributes: Attributes,
}

#[derive(Default, Deserialize)]
struct Attributes {
    zone: Option<String>,
}

#[derive(Deserialize)]
struct MetadataResponse {
    metadata: Metadata,
}

#[derive(Deserialize)]
struct Metadata {
    cluster_coordination: Coordination,
    #[serde(default)]
    indices: BTreeMap<String, Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Coordination {
    last_committed_config: Vec<DatabaseIdentity>,
    last_accepted_config: Vec<DatabaseIdentity>,
    voting_config_exclusions: Vec<VotingExclusion>,
}

#[derive(Deserialize)]
struct VotingExclusion {
    node_id: DatabaseIdentity,
}

#[derive(Deserialize)]
struct HealthResponse {
    status: HealthStatus,
    unassigned_shards: u32,
    initializing_shards: u32,
    relocating_shards: u32,
}

impl Reader {
    /// A reader of this node's own copy.
    pub(super) async fn connect(product: Product, client: &mut Client) -> Result<Self, ApiError> {
        let State { mut nodes, .. } = client.get("/_nodes/_local/os?filter_path=nodes.*.version").await?;
        let (node, NodeInfo { version, .. }) =
            nodes.pop_first().ok_or_else(|| ApiError::Unreachable("the node has not started yet".to_owned()))?;
        let always_local = product == Product::Elasticsearch && Version::parse(&version) >= Version::parse("9.1");
        Ok(Self { product, node, version, local: true, always_local })
    }

    /// The query parameter that selects the copy, with a trailing `&`.
    pub(super) fn source(&self) -> String {
        if self.always_local { String::new() } else { format!("local={}&", self.local) }
    }

    pub(super) async fn head(&self, client: &mut Client) -> Result<Head, ApiError> {
        let fields = "cluster_uuid,state_uuid,master_node,blocks.global";
        client.get(&format!("/_cluster/state/version,master_node,blocks?{}filter_path={fields}", self.source())).await
    }

    /// Reads the manager's cluster state. A call is never derived from a copy that may be stale.
    pub(super) async fn current(&self, client: &mut Client) -> Result<Snapshot, ApiError> {
        if self.always_local {
            await_publication(client).await?;
        }
        let reader = Self { local: false, ..self.clone() };
        let head = reader.head(client).await?;
        if !head.is_usable() {
            return Err(ApiError::Unreachable("the cluster has no elected manager".to_owned()));
        }
        reader.snapshot(client, head).await
    }

    /// Reads the state that `head` belongs to, or a later one.
    ///
    /// The settings come before the shards. A node that was excluded in them cannot have been given a shard since.
    pub(super) async fn snapshot(&self, client: &mut Client, head: Head) -> Result<Snapshot, ApiError> {
        let source = self.source();
        let settings: ClusterSettings = client.get(&format!("/_cluster/settings?{source}flat_settings=true")).await?;
        let fields = routing::FIELDS.map(|field| format!("routing_table.indices.*.shards.*.{field}")).join(",");
        let of_nodes = "nodes.*.name,nodes.*.attributes.zone";
        let path = format!("/_cluster/state/nodes,routing_table?{source}filter_path={of_nodes},{fields}");
        let State { nodes: present, mut routing_table } = client.get(&path).await?;
        let node_zones = present.iter().filter_map(|(id, node)| Some((id.clone(), node.attributes.zone.clone()?)));
        let mut zones = Zones { of_nodes: node_zones.collect(), copies_for_writes: None };
        let has_scratch = routing_table.remove_scratch_indices();
        let (coordination, copies) = self.metadata(client, &routing_table).await?;
        let mut health = self.health(client, &routing_table).await?;
        let of_users = routing_table.health();
        // A drill may have created its index since the table was read. The next probe reads that later state.
        let is_of_later_state =
            health.status > of_users.status && self.head(client).await?.state_uuid != head.state_uuid;
        if has_scratch || is_of_later_state {
            health = Health { status: health.status.min(of_users.status), ..of_users };
        }
        let mut nodes = nodes(&settings, present, coordination);
        let knows_roles = read_roles(client, &mut nodes).await?;
        let has_failed_allocations = routing_table.has_failed_allocations();
        let mut view = AdminView {
            nodes,
            manager: head.master_node.clone(),
            shards: routing_table.into_shards(),
            allocation_restricted: settings.restricts_allocation(),
            allocation_held: settings.text(HOLD).is_some(),
            filters_changed: settings.filters_changed(),
            retry_due: false,
            settings: DynamicSettings {
                current: settings.persistent.clone(),
                applied: settings.list(APPLIED).into_iter().map(str::to_owned).collect(),
                ..DynamicSettings::default()
            },
        };
        let retry_at = placement::limit_copies(client, &source, &mut view).await;
        if zones.need_index_settings(&view.shards) {
            zones.copies_for_writes = active_shards::read(client, &source).await;
        }
        // Rewriting the filters also removes archived settings, as every update by the pilots does.
        view.filters_changed |= settings.archived().next().is_some();
        // If every pilot reported this, all would rewrite the filters at once.
        if head.master_node.as_ref() == Some(&self.node) {
            view.filters_changed |= cluster_filters::may_be_cancelled(self.product, &settings);
        }
        Ok(Snapshot { head, view, health, zones, copies, settings, has_failed_allocations, knows_roles, retry_at })
    }

    async fn health(&self, client: &mut Client, table: &RoutingTable) -> Result<Health, ApiError> {
        match client.get::<HealthResponse>(&format!("/_cluster/health?local={}", self.local)).await {
            Ok(health) => Ok(Health {
                status: health.status,
                unassigned: health.unassigned_shards,
                initializing: health.initializing_shards,
                relocating: health.relocating_shards,
                red_indices: Vec::new(),
            }),
            Err(error) if error.is_license_expired() => Ok(table.health()),
            Err(error) => Err(error),
        }
    }

    /// The voting configuration, and the most copies that any index insists on.
    ///
    /// An index with `auto_expand_replicas` shrinks with the cluster, and only its metadata says so. Indices are read in descending
    /// order of copies until the rest cannot change the result, which usually takes one request.
    async fn metadata(&self, client: &mut Client, table: &RoutingTable) -> Result<(Coordination, u32), ApiError> {
        let mut indices = table.copies(self.product).into_iter().peekable();
        let (mut most, mut batch_size) = (1, 4_usize);
        loop {
            // Without any name the server would return the metadata of all indices.
            let mut names = "pilotmesh-no-such-index".to_owned();
            let mut batch = Vec::new();
            while let Some(index) = indices.next_if(|_| batch.len() < batch_size && names.len() < NAMES_PER_REQUEST) {
                names.push(',');
                names.extend(utf8_percent_encode(index.0, NON_ALPHANUMERIC));
                batch.push(index);
            }
            let fields = "metadata.cluster_coordination,metadata.indices.*.settings.index.auto_expand_replicas";
            let source = self.source();
            let path = format!("/_cluster/state/metadata/{names}?{source}ignore_unavailable=true&filter_path={fields}");
            let MetadataResponse { metadata } = client.get(&path).await?;
            for (name, copies) in batch {
                let range =
                    metadata.indices.get(name).and_then(|i| i["settings"]["index"]["auto_expand_replicas"].as_str());
                let least = range.and_then(|range| range.split_once('-')?.0.parse::<u32>().ok());
                most = most.max(least.map_or(copies, |replicas| replicas.saturating_add(1)));
            }
            if indices.peek().is_none_or(|(_, copies)| *copies <= most) {
                return Ok((metadata.cluster_coordination, most));
            }
            batch_size = batch_size.saturating_mul(4);
        }
    }
}

/// Returns once the manager has published what it was working on.
async fn await_publication(client: &mut Client) -> Result<(), ApiError> {
    match client.send(Method::GET, "/_cluster/health?wait_for_events=immediate&timeout=10s", None).await {
        Err(error) if error.is_license_expired() => {
            // An update that changes nothing waits in the same queue.
            let nothing = json!({ "persistent": { "cluster.metadata.pilotmesh.unused": null } });
            client.send(Method::PUT, "/_cluster/settings?timeout=10s", Some(&nothing)).await.map(drop)
        }
        answer => answer.map(drop),
    }
}

fn nodes(
    settings: &ClusterSettings,
    present: BTreeMap<DatabaseIdentity, NodeInfo>,
    coordination: Coordination,
) -> BTreeMap<DatabaseIdentity, Node> {
    let mut nodes: BTreeMap<DatabaseIdentity, Node> = settings.members().collect();
    for (id, info) in present {
        let node = nodes.entry(id).or_insert(Node::UNKNOWN);
        (node.name, node.absent_for) = (info.name, None);
    }
    for id in settings.list(EXCLUDE) {
        nodes.entry(DatabaseIdentity::new(id)).or_insert(Node::UNKNOWN).excluded = true;
    }
    for id in coordination.last_committed_config.into_iter().chain(coordination.last_accepted_config) {
        nodes.entry(id).or_insert(Node::UNKNOWN).votes = true;
    }
    for exclusion in coordination.voting_config_exclusions {
        nodes.entry(exclusion.node_id).or_insert(Node::UNKNOWN).vote_excluded = true;
    }
    nodes
}

/// Asks the present nodes that are not members for their roles, which OpenSearch omits from the cluster state. Returns whether all
/// of them answered.
async fn read_roles(client: &mut Client, nodes: &mut BTreeMap<DatabaseIdentity, Node>) -> Result<bool, ApiError> {
    let mut unknown: Vec<_> = nodes.iter_mut().filter(|(_, node)| node.is_present() && !node.member).collect();
    let mut all_answered = true;
    for batch in unknown.chunks_mut(NAMES_PER_REQUEST / 32) {
        let ids: Vec<String> =
            batch.iter().map(|(id, _)| utf8_percent_encode(id.as_str(), NON_ALPHANUMERIC).to_string()).collect();
        let path = format!("/_nodes/{}/os?timeout=2s&filter_path=nodes.*.name,nodes.*.roles", ids.join(","));
        let State { nodes: answers, .. } = client.get(&path).await?;
        for (id, node) in batch {
            let Some(NodeInfo { roles, .. }) = answers.get(*id) else {
                all_answered = false;
                continue;
            };
            // In the server's answer, an empty list means no roles.
            node.manager_eligible = !roles.is_empty() && is_manager_eligible(roles);
            node.holds_data = !roles.is_empty() && holds_data(roles);
        }
    }
    Ok(all_answered)
}
