//! The system calls that only Linux has.
//!
//! The pilots run on Linux alone, but the CLI is the same program and also runs on macOS. There, advice to the kernel is left
//! out, and what only a pod needs fails.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(not(target_os = "linux"))]
mod macos;

#[cfg(target_os = "linux")]
use linux as calls;
#[cfg(not(target_os = "linux"))]
use macos as calls;

pub use calls::{BOOT_CLOCK, adopt_orphans, die_with_parent, evict_from_cache};
pub(crate) use calls::{
    PATH_ONLY, copy_range, create_unnamed, open_beneath, permissions, stop_reading_ahead, sync_file_system,
};

/// Which symbolic links a path may have.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Links {
    /// Relative ones that stay below the root.
    Inside,
    None,
}
