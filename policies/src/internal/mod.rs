//! Items that only pilotmesh's own crates use. **Unstable:** any release may change them.

pub mod copies;
pub mod down;
pub mod health;

pub use crate::assess::activity::{Activity, Admission, Conflict, Explanation, RestorePhase, Running, admit};
pub use crate::assess::departures::member_token;
pub use crate::assess::regroup::LOGIN_REFUSED;
pub use crate::assess::replicas::{Replicas, SingleCopies};
pub use crate::job::backup::automatic::{is_automatic as is_automatic_backup, protection_report};
pub use crate::policy::backup_exclusions::backup_exclusions;
pub use crate::policy::json_settings::{changed_json_settings, json_settings};
pub use crate::policy::protection::{drill_queries, drill_schedule};
pub use crate::reconcile::conditions::{
    CERTIFICATE_NOT_RENEWED, IMPORT_BLOCKED, IMPORT_CONDITIONS, IMPORTED, IMPORTING, PASSWORD_NOT_APPLIED,
    SOURCE_WRITTEN, USERS_NOT_APPLIED,
};
pub use crate::world::declared_size::MEMBERS;
