//! Changes a line's policy, and keeps the default schedules off so that no scenario depends on the time of day.

/// The policy without scheduled backups, drills and repairs.
pub fn without_schedules(policy: &str) -> String {
    with_repair(&with_backup(policy, ""), "")
}

/// The policy with these fields, such as `keep: 1, deadline: 1m`, as its `backup` section.
pub fn with_backup(policy: &str, fields: &str) -> String {
    with_section(policy, "backup", &["schedule", "drillSchedule"], fields)
}

/// The policy with these fields as its `repair` section.
pub fn with_repair(policy: &str, fields: &str) -> String {
    with_section(policy, "repair", &["schedule"], fields)
}

/// The policy has each section on one line, and `spec` last.
fn with_section(policy: &str, section: &str, schedules: &[&str], fields: &str) -> String {
    let mut all = Vec::new();
    for schedule in schedules {
        let is_given = fields.split(", ").any(|field| field.starts_with(&format!("{schedule}:")));
        if !is_given {
            all.push(format!("{schedule}: never"));
        }
    }
    if !fields.is_empty() {
        all.push(fields.to_owned());
    }
    let start = format!("  {section}: ");
    let others: Vec<&str> = policy.lines().filter(|line| !line.starts_with(&start)).collect();
    format!("{}\n{start}{{ {} }}\n", others.join("\n"), all.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn section_is_replaced_and_only_given_schedules_run() {
        let policy = with_backup(&without_schedules("spec:\n"), "schedule: '* * * * *', keep: 1");
        let backup = "  backup: { drillSchedule: never, schedule: '* * * * *', keep: 1 }";
        assert_eq!(policy, format!("spec:\n  repair: {{ schedule: never }}\n{backup}\n"));
    }
}
