//! A member's vital signs over the last hour, and the bottlenecks that they show.

pub(crate) mod cgroup;
pub(crate) mod diagnosis;
pub(crate) mod facts;
pub(crate) mod history;
pub(crate) mod ledger;
pub(crate) mod meter;
pub(crate) mod recent;
pub(crate) mod shared_cpu;
mod slowdown;
#[cfg(test)]
mod slowdown_tests;
pub(crate) mod succession;
#[cfg(test)]
mod tests;
pub(crate) mod threads;
