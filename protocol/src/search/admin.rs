//! A search report in the neutral terms of [`AdminReport`].

use super::{Health, HealthStatus, SearchReport, disk_is_a_cache, holds_data, is_manager_eligible};
use crate::admin::{AdminReport, ClusterHealth, Column, Drain, HealthLevel, MemberRole};

impl SearchReport {
    /// What decisions read.
    pub(crate) fn admin_facts(&self) -> AdminReport {
        AdminReport {
            due: self.due.clone(),
            role: self.role(),
            voter: is_manager_eligible(&self.roles),
            drain: self.drain(),
            available: self.health.as_ref().map(|health| health.status != HealthStatus::Red),
            holds_no_data: !holds_data(&self.roles),
            disk_is_cache: disk_is_a_cache(&self.roles),
            shards: self.shards,
            ..AdminReport::default()
        }
    }

    /// What decisions read, and what is displayed.
    pub(crate) fn admin_report(&self) -> AdminReport {
        AdminReport {
            health: self.health.as_ref().map(cluster_health),
            notes: self.notes(),
            columns: self.columns(),
            ..self.admin_facts()
        }
    }

    fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.manager {
            notes.push("elected cluster manager".to_owned());
        }
        if self.draining {
            notes.push("excluded from allocation".to_owned());
        }
        notes.extend(self.drain_blocked.clone());
        notes
    }

    fn columns(&self) -> Vec<Column> {
        let roles: Vec<&str> = self.roles.iter().map(String::as_str).collect();
        let roles = if roles.is_empty() { "all".to_owned() } else { roles.join(",") };
        let shards = self.shards.map(|shards| shards.to_string()).unwrap_or_default();
        vec![Column::new("ROLES", roles), Column::new("SHARDS", shards)]
    }

    fn role(&self) -> Option<MemberRole> {
        if self.manager {
            Some(MemberRole::Primary)
        } else if self.health.is_some() {
            Some(MemberRole::Secondary)
        } else {
            None
        }
    }

    fn drain(&self) -> Drain {
        if self.drained {
            return Drain::Done;
        }
        if !self.draining {
            return Drain::None;
        }
        match &self.drain_blocked {
            Some(reason) => Drain::Blocked { reason: reason.clone() },
            None => Drain::Running { remaining: self.shards.map(u64::from) },
        }
    }
}

fn cluster_health(health: &Health) -> ClusterHealth {
    let Health { status, unassigned, initializing, relocating, red_indices } = health;
    let level = match status {
        HealthStatus::Green => HealthLevel::Healthy,
        HealthStatus::Yellow => HealthLevel::Degraded,
        HealthStatus::Red => HealthLevel::Unavailable,
    };
    let mut summary =
        format!("{status}, shards: {unassigned} unassigned, {initializing} initializing, {relocating} relocating");
    if !red_indices.is_empty() {
        summary.push_str(&format!("; red indices include {}", red_indices.join(", ")));
    }
    if level == HealthLevel::Healthy {
        return ClusterHealth::new(level, summary, "");
    }
    ClusterHealth {
        level,
        summary,
        problem: format!("the cluster is {status}, with {unassigned} unassigned shards"),
        remedy: "if this lasts, query `_cluster/allocation/explain`".to_owned(),
    }
}
