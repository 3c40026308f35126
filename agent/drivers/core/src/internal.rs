//! Items that only pilotmesh's own crates use. **Unstable:** any release may change them.

pub use crate::headroom::{DiskShortage, MemoryShortage, disk_shortage, memory_shortage};
pub use crate::health::HealthDriver;
pub use crate::health::scan_pace::ScanPace;
pub use crate::system::{BOOT_CLOCK, adopt_orphans, die_with_parent, evict_from_cache};
pub use crate::tls::preflight::{certificate_problem, certificate_secret};
pub use crate::volume::reading::VolumeReading;

pub mod accounts {
    pub use crate::accounts::*;
}

pub mod backup {
    pub use crate::backup::extensions::*;
}

pub mod crashes {
    pub use crate::health::crashes::*;
}

pub mod drill {
    pub use crate::backup::drill::*;
}

pub mod drops {
    pub use crate::backup::drops::*;
}

pub mod health {
    pub use crate::health::*;
}

pub mod http1 {
    pub use crate::http1::*;
}

pub mod import {
    pub use crate::import::*;
}

pub mod old_data {
    pub use crate::volume::old_data::*;
}

pub mod restore_source {
    pub use crate::backup::restore_source::*;
}

pub mod restored_users {
    pub use crate::backup::restored_users::*;
}

pub mod signs {
    pub use crate::health::signs::*;
}

pub mod sizes {
    pub use crate::health::sizes::*;
}

pub mod standby {
    pub use crate::standby::*;
}

pub mod tcp_table {
    pub use crate::tcp_table::*;
}

pub mod top {
    pub use crate::top::*;
}

pub mod transition {
    pub use crate::transition::*;
}

pub mod waits {
    pub use crate::health::waits::*;
}
