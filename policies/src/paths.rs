//! Public modules that collect one topic's items from several layers. Code in this crate imports from the layers.

/// Members that were down for longer than their peers keep tombstones.
pub mod absence {
    pub use crate::assess::availability::{Presence, presence};
}

/// The cluster resource and its status.
pub mod document {
    pub use crate::reconcile::document::CONDITIONS;
    pub use crate::world::{DocumentStatus, Kept, StatusCondition, Truth};
}

/// Objects that the pilots own, and how they differ from their rendered form.
pub mod drift {
    pub use crate::world::{Drift, Owned};
}

/// Whether a lost member's node is out of service.
pub mod fence {
    pub use crate::assess::fence::questions;
    pub use crate::world::{Finding, OUT_OF_SERVICE, Question};
}

/// The `Pilot` objects that `kubectl get pilots` lists.
pub mod pilots {
    pub use crate::world::{PilotObject, PilotStatus};
}

/// Racks, and how members are spread across them.
pub mod racks {
    pub use crate::assess::racks::recorded;
    pub use crate::database::implied::pool_noun;
    pub use crate::world::{Rack, RackFacts, share};
}

/// Replacing a member whose data is lost.
pub mod replace {
    pub use crate::assess::approval::{
        APPROVE, electorate_with, is_isolated, isolation_warning, with_repairs_done, without_isolation,
    };
    pub use crate::assess::datacenters::{change_in_reach, rival_in_reach, unlisted_datacenters, why_no_lock};
    pub use crate::database::implied::electorate;
    pub use crate::job::repair::{repair_wanted, repair_wanted_with};
    pub use crate::plan::record::DATA_LOST;
}

/// The conditions and the status of an OpenSearch or Elasticsearch cluster.
pub mod search {
    pub use crate::database::search::conditions::{
        CONDITIONS, DISK_PRESSURE, DRAIN_BLOCKED, FOREIGN_VOLUME, HEALTHY, INDEX_CREATION_BLOCKED, NO_MANAGER,
        SETTINGS_REJECTED, SHARDS_UNAVAILABLE,
    };
    pub use crate::world::{SearchMemberStatus, SearchStatus};
}

/// In-place updates of the pilot image.
pub mod sidecar {
    pub use crate::reconcile::sidecar::{KUBELET_FOLLOWS_WITHIN, image_ignored};
}

/// Database upgrades.
pub mod upgrade {
    pub use crate::reconcile::versions::VERSION_REFUSED;
}
