//! Types that only pilotmesh's own crates use. **Unstable:** any release may change these Rust items. Their JSON stays compatible.

pub use crate::scaling::{Reading, Readings, RuleAction, RuleState, RuleStatus};

pub mod backup_scope {
    pub use crate::backup::scope::*;
}

pub mod bottleneck {
    pub use crate::health::bottleneck::*;
}

pub mod cause {
    pub use crate::cause::*;
}

pub mod command {
    pub use crate::order::command::*;
}

pub mod copies {
    pub use crate::record::copies::*;
}

pub mod departures {
    pub use crate::regroup::departures::*;
}

pub mod drill {
    pub use crate::backup::drill::*;
}

pub mod earlier_starts {
    pub use crate::recovery::earlier_starts::*;
}

pub mod entry {
    pub use crate::record::entry::*;
}

pub mod findings {
    pub use crate::backup::findings::*;
}

pub mod hand_over {
    pub use crate::order::hand_over::*;
}

pub mod health {
    pub use crate::health::*;
}

pub mod holdings {
    pub use crate::backup::holdings::*;
}

pub mod import_claim {
    pub use crate::record::import_claim::*;
}

pub mod job {
    pub use crate::job::job_type::*;
}

pub mod log_target {
    pub use crate::restore::log_target::*;
}

pub mod old_data {
    pub use crate::restore::old_data::*;
}

pub mod operation {
    pub use crate::record::operation::*;
}

pub mod protection {
    pub use crate::backup::protection::*;
}

pub mod rack_restart {
    pub use crate::record::rack_restart::*;
}

pub mod replication {
    pub use crate::job::replication::*;
}

pub mod restore_target {
    pub use crate::restore::target::*;
}

pub mod retention {
    pub use crate::backup::retention::*;
}

pub mod spares {
    pub use crate::record::spares::*;
}

pub mod standby {
    pub use crate::standby::*;
}

pub mod start_gate {
    pub use crate::launcher::start_gate::*;
}

pub mod task {
    pub use crate::backup::task::*;
}
