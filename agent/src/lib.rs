//! The pilot: step machines that decide (the crate `steps`), and adapters that translate.
//!
//! A module imports only those in its own row and above it, without cycles. `simulation/e2e/tests/layers.rs` enforces this.
//!
//! | Layer | Contents |
//! | --- | --- |
//! | `clock`, `network`, [`keyring`], [`state_file`], [`caught`] | Time, sockets, mesh keys, state files and caught panics. |
//! | `answered`, `golden` | Helpers for unit tests. |
//! | `driver` | The registry of drivers. |
//! | `access` | Generated Secrets and declared users. |
//! | [`gossip`], [`stream`] | Traffic between pilots. |
//! | `pulse` | What the agent and its watchdog tell each other. |
//! | `signs` | The database's vital signs and bottlenecks. |
//! | [`http`] | Probes, metrics and the status page. |
//! | [`machine`] | All that a pilot takes from its host, behind one trait. |
//! | [`launch`], [`launch_client`] | The launcher, and the agent's connection to it. |
//! | `watchdog` | The parent process that restarts the agent, and answers probes meanwhile. |
//! | [`runtime`] | The loop that runs the step machine. |
//! | `forecast` | The planner behind `pilot plan`. |
//! | [`cli`] | The command line. |

mod access;
#[cfg(test)]
mod answered;
pub mod caught;
pub mod cli;
mod clock;
mod driver;
mod forecast;
#[cfg(test)]
mod golden;
pub mod gossip;
pub mod http;
pub mod keyring;
pub mod launch;
pub mod launch_client;
pub mod machine;
mod network;
mod pulse;
pub mod runtime;
mod signs;
pub mod state_file;
pub mod stream;
mod watchdog;

