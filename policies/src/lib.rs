//! What pilots may do, and what a coordinator decides: pure functions of facts and time.
//!
//! This crate reads no clock, draws no random number, opens no file and no socket. What it may not name, it cannot do.
//!
//! Each layer imports only those above it. `simulation/e2e/tests/layers.rs` enforces this.
//!
//! | Layer | Contents |
//! | --- | --- |
//! | [`election`] | The choice of the coordinator. |
//! | [`policy`] | The policy file: parsing, validation and reference. |
//! | `rule` | The names of the rules that decisions cite. |
//! | [`world`] | The observed state, and the types that describe a family of databases. |
//! | [`plan`] | Actions, reasons and updates of the cluster state. |
//! | [`assess`] | Queries: availability, data loss, desired size and versions. |
//! | [`health`] | The judgment of a member's volume, commits, logins and readiness, and the response to it. |
//! | [`database`] | The traits of each family of databases, and the rules that only it has. |
//! | `guard` | Preconditions and the disruption budget. |
//! | [`formation`] | The first cluster state: initialization, adoption, and the recreation of a deleted one. |
//! | [`reconcile`] | Replica counts, StatefulSets, pods, PVCs, the pilot image and status. |
//! | [`job`] | Cleanup and repair. |
//! | [`operation`] | Join, leave, restart and replace. |
//! | [`automation`] | The actions of the policy's rules. |
//! | [`decide`] | The order in which all of these get their turn. |

pub mod assess;
pub mod automation;
pub mod database;
pub mod decide;
pub mod election;
pub mod formation;
mod guard;
pub mod health;
pub mod job;
pub mod operation;
pub mod plan;
pub mod policy;
pub mod reconcile;
mod rule;
pub mod world;

