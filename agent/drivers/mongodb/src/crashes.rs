//! The usual reasons why MongoDB exits at every start.

use driver_core::health::crashes::{Cause, CrashSigns, DAMAGED, LOCKED, SETTING, VERSION};

pub(crate) const SIGNS: CrashSigns = CrashSigns {
    errors: &["\"s\":\"F\"", "\"s\":\"E\"", "Unrecognized option", "Error parsing", "BadValue"],
    noise: &["\"s\":\"I\"", "\"s\":\"W\"", "aborting after", "Writing fatal message", "__wt_bm_corrupt_dump"],
    privileges: &["not authorized on "],
    causes: &[
        Cause { signs: &["instance is already running", "already being managed by another process"], remedy: LOCKED },
        Cause {
            signs: &["featurecompatibilityversion", "wrong mongod version", "version incompatibility detected"],
            remedy: VERSION,
        },
        Cause {
            signs: &["unrecoverablerollbackerror", "unable to complete rollback", "oplogstartmissing"],
            remedy: "It cannot roll back or catch up to the primary. Save any writes that only it has, and use `pilot replace`",
        },
        Cause {
            signs: &[
                "wt_try_salvage",
                "corrupt",
                "checksum error",
                "fatal turtle file",
                "does not appear to be a wiredtiger file",
                "unable to read the storage engine metadata file",
            ],
            remedy: DAMAGED,
        },
        Cause { signs: &["unrecognized option", "error parsing", "badvalue"], remedy: SETTING },
    ],
};

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::diagnose_exit;

    #[test]
    fn servers_errors_get_their_remedies() {
        for (output, remedy) in [
            (
                r#"{"s":"F","msg":"Terminating.","attr":{"reason":"-31809: WT_TRY_SALVAGE: database corruption detected"}}"#,
                DAMAGED,
            ),
            ("Unrecognized option: storage.journal.enabled", SETTING),
        ] {
            assert_eq!(diagnose_exit(&SIGNS, output).remedy, remedy, "{output}");
        }
    }

    #[test]
    fn missing_privilege_is_no_known_cause() {
        let unknown = diagnose_exit(&SIGNS, "").remedy;
        let refused = r#"{"s":"E","msg":"Failed","attr":{"error":"not authorized on corrupt_rows"}}"#;
        assert_eq!(diagnose_exit(&SIGNS, refused).remedy, unknown);
        let of_a_file = r#"{"s":"E","msg":"WiredTiger.turtle: handle-open: open: Permission denied"}"#;
        assert!(diagnose_exit(&SIGNS, of_a_file).remedy.contains("fsGroup"));
    }
}
