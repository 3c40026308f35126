//! Decides which cluster `latest` means, if several have had the source's name. It never chooses between two others.

use driver_core::backup::{Backup, Repository, Result};
use protocol::backup::protection::is_first_backup;
use protocol::backup::{Assignment, Failure, LATEST};

/// Pins the task to the only cluster that its source can mean. `name` is that of the cluster that is being restored.
///
/// # Errors
/// If the source can mean several.
pub(super) async fn choose_cluster(repository: &Repository, name: &str, task: &mut Assignment) -> Result<()> {
    let source = task.work.source();
    let (Some(cluster), None, LATEST) = (&source.cluster, &source.id, task.work.backup()) else {
        return Ok(());
    };
    let mut newest = Vec::new();
    for home in repository.homes(cluster).await? {
        newest.extend(repository.list(&home).await?.pop());
    }
    if let Some(chosen) = only_candidate(newest, name, task.cluster.as_str())? {
        task.work.pin(chosen.cluster_id());
    }
    Ok(())
}

/// Takes each cluster's newest backup. Another cluster counts even with only its first backup: it may be the one that was lost.
fn only_candidate(mut newest: Vec<Backup>, name: &str, own_id: &str) -> Result<Option<Backup>> {
    newest.retain(|backup| backup.cluster_id() != own_id || !is_first_backup(&backup.marker.name));
    if newest.len() <= 1 {
        return Ok(newest.pop());
    }
    newest.sort_by_key(|backup| std::cmp::Reverse(backup.marker.created));
    let clusters: Vec<String> = newest.iter().map(Backup::describe_as_newest).collect();
    // The remedy comes first, because a report cuts a long message.
    Err(Failure::permanent(format!(
        "`latest` is ambiguous, because {} clusters have had that name: choose one with `pilot restore {name} BACKUP \
         --from NAME/CLUSTER-ID --to latest`. {}",
        newest.len(),
        clusters.join("; ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::backup::format::Marker;

    fn backup(id: &str, name: &str) -> Backup {
        let marker = Marker {
            format: 1,
            name: name.to_owned(),
            namespace: "shop".to_owned(),
            created: 0,
            generation: 1,
            key_id: None,
            members: Default::default(),
        };
        Backup { home: format!("orders/{id}"), marker }
    }

    #[test]
    fn other_cluster_with_only_its_first_backup_makes_latest_ambiguous() {
        let newest = vec![backup("production", "1-first"), backup("staging", "2")];
        let error = only_candidate(newest, "orders", "new").unwrap_err();
        assert!(error.permanent && error.message.contains("orders/production in namespace shop has backup 1-first"));
        assert!(error.message.contains("orders/staging"), "{error}");
    }

    #[test]
    fn own_cluster_counts_only_with_more_than_its_first_backup() {
        let chosen = only_candidate(vec![backup("new", "3-first"), backup("lost", "2")], "orders", "new").unwrap();
        assert_eq!(chosen.unwrap().cluster_id(), "lost");
        assert!(only_candidate(vec![backup("new", "3"), backup("lost", "2")], "orders", "new").is_err());
    }
}
