//! The policy as the step machine receives it.

use policies::policy::Limits;
use policies::policy::Policy;
use std::sync::Arc;
use std::time::Duration;

/// The part of the policy that the machine acts by.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rules {
    /// How long a Lease holds without renewal.
    pub lease: Duration,
    /// How often it is renewed.
    pub renew_every: Duration,
    /// So much before its end the holder stops acting.
    pub margin: Duration,
    /// The candidate of rank k waits k of these.
    pub step: Duration,
    /// What a coordinator may do.
    pub limits: Limits,
    /// The policy's hash, for reports.
    pub hash: String,
    /// The whole policy, for the sections that have no field above.
    pub policy: Arc<Policy>,
}
