//! The step machines of pilot and launcher: events in, effects out. No IO, no clock, no randomness.
//!
//! A crate of its own, so that what decides cannot reach what translates, and the simulator is built without it.
//!
//! A module imports only those in its own row and above it, without cycles. `simulation/e2e/tests/layers.rs` enforces this.
//!
//! | Layer | Contents |
//! | --- | --- |
//! | [`durable`], [`decisions`], [`rules`] | A pilot's persisted state, decision log and policy. |
//! | [`backup`], [`job`], [`kubernetes`] | Calls to the driver and to the Kubernetes API, and their replies. |
//! | [`database`] | Each database's admin procedures. |
//! | [`import`] | The procedure that imports databases from another server. |
//! | [`event`], [`effect`] | The input and output of a pilot. |
//! | [`pilot`], [`launch`] | The two step machines. |

pub mod backup;
pub mod database;
pub mod decisions;
pub mod durable;
pub mod effect;
pub mod event;
pub mod import;
pub mod job;
pub mod kubernetes;
pub mod launch;
pub mod pilot;
pub mod rules;
