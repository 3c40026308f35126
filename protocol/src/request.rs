//! Requests from users to the coordinator. Each is an annotation on the cluster's first StatefulSet, so RBAC decides who may
//! make one. Pilots only read them.

/// The prefix of every request annotation. The other constants are the names that follow it.
pub const PREFIX: &str = "request.pilotmesh.io/";

/// Pauses the coordinator and all jobs. The value is the reason; `false` is the same as no annotation.
pub const PAUSE: &str = "pause";
