//! Keeps old values from importing a source that is out of date.
//!
//! `follow.server` stays in Git after the cut-over, so a reinstalled cluster has it too.

use super::Import;
use bootstrap::access::follow::SourceServer;

/// Where else a cluster's data may come from.
#[derive(Debug, Clone, Default)]
pub struct Origin {
    /// Whether it has `restoreFrom`, and that restore has ended.
    pub is_restored: bool,
    /// Whether it has all the import's databases already, open.
    pub has_databases: bool,
    /// The last earlier cluster of its name with backups in its destination, as `NAME/CLUSTER-ID`.
    pub earlier: Option<String>,
}

impl Import {
    /// The [`Self::opened_by`] of the import that replaces this one.
    pub(super) fn opener_of(&self, cluster: &str, wanted: &SourceServer) -> Option<String> {
        if !wanted.databases.iter().any(|name| self.source.databases.contains(name)) {
            return None;
        }
        if self.step.is_decided() && self.cluster != cluster {
            return Some(self.cluster.clone());
        }
        self.opened_by.clone()
    }

    /// Notes that other work decides first what the cluster has. That is no failure, and the work reports its own problems.
    pub fn give_way(&mut self, sequence: u64, why: &str) {
        if sequence == self.sequence {
            self.failures = 0;
            self.problem = Some(why.to_owned());
        }
    }

    /// Cancels an import that may be a leftover, before its first check.
    pub fn check_origin(&mut self, sequence: u64, origin: &Origin) {
        if sequence != self.sequence {
            return;
        }
        self.origin_checked = true;
        self.failures = 0;
        self.problem = None;
        if let Some(why) = self.objection(origin) {
            self.setback = Some(why);
            self.give_up();
        }
    }

    fn objection(&self, origin: &Origin) -> Option<String> {
        let has_history = origin.is_restored || origin.earlier.is_some() || self.opened_by.is_some();
        if origin.has_databases && has_history {
            return Some("this cluster has those databases already, and serves them".to_owned());
        }
        if let Some(home) = &origin.earlier {
            if origin.is_restored {
                return Some(format!(
                    "the earlier cluster {home} may have cancelled this import, or finished it after the restored time. \
                     Retry only if the source has the current data"
                ));
            }
            return Some(format!(
                "the backups of the earlier cluster {home} may be newer than the source. To get them, install this cluster \
                 with `restoreFrom`. Retry only if the source has the current data"
            ));
        }
        let id = self.opened_by.as_ref()?;
        Some(format!(
            "the earlier cluster {id} has taken over from this source, which lacks all writes since. Restore a backup of that \
             cluster from after its cut-over. Retry only if the source has the data that you want"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::super::Step;
    use super::*;

    fn claimed(mut import: Import, cluster: &str, origin: &Origin) -> Import {
        let wanted = SourceServer { databases: vec!["shop".to_owned()], ..SourceServer::default() };
        import.claim("orders-0", cluster, &wanted);
        import.check_origin(import.sequence, origin);
        import
    }

    #[test]
    fn earlier_backups_cancel_the_import_until_a_retry() {
        let origin = Origin { earlier: Some("orders/c0".to_owned()), ..Origin::default() };
        let mut import = claimed(Import::default(), "c1", &origin);
        assert_eq!(import.step, Step::Cancelled);
        import.retry().unwrap();
        assert_eq!((import.step, import.origin_checked), (Step::Check, true));
    }

    #[test]
    fn waiting_for_a_restore_needs_no_user() {
        let mut import = Import::default();
        import.hold(0, "the destination does not answer");
        import.give_way(0, "a restore is running");
        let expected =
            (policies::reconcile::conditions::IMPORTING, "the import waits: a restore is running".to_owned());
        assert_eq!(import.condition(), expected);
    }

    #[test]
    fn retry_before_the_origin_is_known_overrides_nothing() {
        let mut import = Import::default();
        import.cancel().unwrap();
        import.retry().unwrap();
        assert!(!import.origin_checked);
    }

    #[test]
    fn restored_cluster_repeats_no_import_of_a_predecessor() {
        let cases =
            [(true, None, Step::Cancelled), (false, Some("orders/c0"), Step::Cancelled), (false, None, Step::Check)];
        for (has_databases, earlier, step) in cases {
            let origin = Origin { is_restored: true, has_databases, earlier: earlier.map(str::to_owned) };
            assert_eq!(claimed(Import::default(), "c1", &origin).step, step);
        }
    }

    #[test]
    fn cut_over_of_a_predecessor_counts_without_backups() {
        let mut import = claimed(Import::default(), "c1", &Origin::default());
        assert_eq!(import.step, Step::Check);
        import.step = Step::Done;
        for cluster in ["c2", "c3"] {
            import = claimed(import, cluster, &Origin::default());
            assert_eq!((import.step, import.opened_by.as_deref()), (Step::Cancelled, Some("c1")));
        }
    }
}
