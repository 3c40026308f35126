//! What the data volume says about the node, the cluster and the version that wrote it.

use super::Product;
use driver_core::layout::Layout;
use driver_core::notes;
use driver_core::volume::Volume;
use policies::world::version::Version;
use protocol::database::{Disk, VolumeState};
use protocol::id::DatabaseIdentity;
use std::path::Path;

/// The note with the cluster UUID. OpenSearch keeps its own copy inside a compressed Lucene document.
pub(super) const CLUSTER_UUID: &str = "search-cluster-uuid";
/// The note that the node's decommission has begun.
pub(super) const DECOMMISSIONED: &str = "search-decommissioned";

/// A commit lists the few segments of the node's state, in some kilobytes.
const COMMIT_LIMIT: u64 = 4 << 20;

/// OpenSearch sets this bit in its version IDs, to distinguish them from Elasticsearch's.
const OPENSEARCH_BIT: u32 = 0x0800_0000;

pub(super) fn layout(product: Product) -> Layout {
    match product {
        Product::OpenSearch => Layout { data: &["nodes"], companions: &[CLUSTER_UUID, DECOMMISSIONED] },
        Product::Elasticsearch => Layout {
            data: &["_state", "indices"],
            companions: &["nodes", "node.lock", "snapshot_cache", CLUSTER_UUID, DECOMMISSIONED],
        },
    }
}

/// What the volume holds. If the pilot remembers a node ID, the one in the data takes precedence.
pub(super) fn state(product: Product, volume: &Path, known: Option<&DatabaseIdentity>) -> VolumeState {
    let found = known.and_then(|_| node_id(product, volume));
    layout(product).look(volume, found.as_ref().or(known))
}

fn node_id(product: Product, volume: &Path) -> Option<DatabaseIdentity> {
    commit_value(product, volume, "node_id").filter(|id| notes::is_id(id)).map(DatabaseIdentity::new)
}

pub(super) fn cluster_uuid(product: Product, volume: &Path) -> Option<String> {
    let committed = || {
        commit_value(product, volume, "cluster_uuid_committed").filter(|committed| committed == "true")?;
        commit_value(product, volume, "cluster_uuid")
    };
    let noted = notes::read(volume, CLUSTER_UUID).ok().flatten().filter(|uuid| notes::is_id(uuid));
    noted.or_else(committed).filter(|uuid| notes::is_id(uuid))
}

pub(super) fn is_decommissioned(volume: &Path) -> bool {
    Volume::new(volume).exists(&volume.join(DECOMMISSIONED)).unwrap_or(false)
}

/// The volume's usage as the disk watermarks count it: blocks that are reserved for root are in use.
pub(super) fn disk(volume: &Path) -> Option<Disk> {
    let stat = rustix::fs::statvfs(volume).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
    Some(Disk { used: bytes(stat.f_blocks.saturating_sub(stat.f_bavail)), total: bytes(stat.f_blocks) })
}

/// The version that last started on this data.
pub(super) fn version(product: Product, volume: &Path) -> Option<String> {
    let text = commit_value(product, volume, "node_version")?;
    let Ok(id) = text.parse::<u32>() else { return Version::parse(&text).map(|version| version.to_string()) };
    let id = id & !OPENSEARCH_BIT;
    Some(format!("{}.{}.{}", id / 1_000_000, id / 10_000 % 100, id / 100 % 100))
}

/// A value from the user data of the newest Lucene commit of the node's state.
///
/// The user data is a list of strings, each preceded by its length. That is one byte for the short ones read here.
fn commit_value(product: Product, volume: &Path, key: &str) -> Option<String> {
    let state = volume.join(match product {
        Product::OpenSearch => "nodes/0/_state",
        Product::Elasticsearch => "_state",
    });
    let commits = Volume::new(volume).entries(&state).ok()?.into_iter().filter_map(|entry| {
        let generation = u64::from_str_radix(entry.name().strip_prefix("segments_")?, 36).ok()?;
        Some((generation, entry.path))
    });
    let bytes = Volume::new(volume).read(&commits.max()?.1, COMMIT_LIMIT).ok()?;
    let needle = [&[u8::try_from(key.len()).ok()?], key.as_bytes()].concat();
    let at = bytes.windows(needle.len()).rposition(|window| window == needle)?;
    let (length, rest) = bytes.get(at + needle.len()..)?.split_first()?;
    String::from_utf8(rest.get(..usize::from(*length))?.to_vec()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use std::fs;

    fn commit(volume: &Path, file: &str, node: &str, version: &str) {
        let path = volume.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let strings = ["node_version", version, "node_id", node];
        let strings = strings.map(|text| [&[u8::try_from(text.len()).unwrap()], text.as_bytes()].concat());
        fs::write(path, strings.concat()).unwrap();
    }

    #[test]
    fn newest_commit_gives_the_node_id_and_version() {
        let volume = tempfile::tempdir().unwrap();
        commit(volume.path(), "nodes/0/_state/segments_z", "old", "136367827");
        commit(volume.path(), "nodes/0/_state/segments_10", "new", "136408227");
        commit(volume.path(), "_state/segments_k", "other", "8192199");
        assert_eq!(version(Product::OpenSearch, volume.path()).as_deref(), Some("2.19.4"));
        assert_eq!(version(Product::Elasticsearch, volume.path()).as_deref(), Some("8.19.21"));
        let found = state(Product::OpenSearch, volume.path(), Some(&DatabaseIdentity::new("remembered")));
        assert_eq!(found, VolumeState::Holds(DatabaseIdentity::new("new")));
    }

    #[test]
    fn cluster_uuid_comes_from_no_link_fifo_or_other_text() {
        let pod = Pod::new();
        pod.fifo("nodes/0/_state/segments_1");
        pod.link(CLUSTER_UUID, "private/token");
        assert_eq!(cluster_uuid(Product::OpenSearch, &pod.volume), None);
        for (text, is_used) in [("any text!", false), ("hN3-x_0QTfOYq1", true)] {
            notes::write(&pod.volume, CLUSTER_UUID, text).unwrap();
            assert_eq!(cluster_uuid(Product::OpenSearch, &pod.volume).as_deref(), is_used.then_some(text));
        }
        pod.assert_private_is_untouched();
    }
}
