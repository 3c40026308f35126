//! What all database drivers share: the [`Driver`] traits, safe access to the data volume, TLS, credentials and the backup
//! store.
//!
//! Each database family has a crate beside this one. It depends on this crate, and never on another family.

pub mod accounts;
mod admin;
pub mod backup;
pub mod credentials;
mod driver;
mod entry;
mod error;
pub mod family;
mod figure;
mod future;
pub mod headroom;
pub mod health;
pub mod http1;
pub mod import;
mod job;
pub mod layout;
pub mod member;
pub mod memory;
pub mod mesh;
pub mod notes;
pub mod program;
pub mod protection;
pub mod proxy;
pub mod requests;
mod ring;
pub mod routing;
pub mod server_text;
pub mod settings;
pub mod socket;
pub mod staging;
pub mod standby;
pub mod system;
pub mod task;
pub mod task_failure;
pub mod tcp_table;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod text;
pub mod tls;
mod tools;
pub mod top;
pub mod traffic;
pub mod transition;
mod upgrade;
pub mod volume;

pub use admin::{AdminDriver, AdminError};
pub use backup::driver::BackupDriver;
pub use driver::{Driver, Look, MovedAside, StartContext, StartKind};
pub use entry::{BuildError, ContainerCommand, DriverArgs, DriverEntry, DriverFlag};
pub use error::{RenderError, VolumeError};
pub use figure::{Figure, FigureKind};
pub use future::BoxFuture;
pub use job::{JobContext, JobDriver};
pub use ring::{RingDriver, RingError};
pub use tools::{ToolError, ToolRunner};
pub use upgrade::{UpgradeDriver, UpgradeError};
