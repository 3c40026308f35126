//! A member's vital signs over the last hour, and the bottlenecks that they show.

pub(crate) mod cgroup;
pub(crate) mod diagnosis;
pub(crate) mod facts;
pub(crate) mod history;
pub(crate) mod meter;
#[cfg(test)]
mod tests;
