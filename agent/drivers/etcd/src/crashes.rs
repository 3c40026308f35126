//! The usual reasons why etcd exits at every start.

use driver_core::health::crashes::{Cause, CrashSigns, DAMAGED, SETTING, VERSION};

const REMOVED: &str = "It was removed through etcd's API, and its data cannot join again. Run `pilot replace` for it, and \
                       stop any hook or script that removes members";

pub(crate) const SIGNS: CrashSigns = CrashSigns {
    errors: &[
        "\"level\":\"fatal\"",
        "\"level\":\"panic\"",
        "panic: ",
        "fatal error: ",
        "flag provided but",
        "failed to verify flags",
        // It is only a warning, but the server then exits with code 0.
        "\"msg\":\"server error\"",
    ],
    noise: &[],
    privileges: &["etcdserver: permission denied", " auth: permission denied"],
    causes: &[
        Cause { signs: &["permanently removed from the cluster"], remedy: REMOVED },
        Cause { signs: &["invalid downgrade"], remedy: VERSION },
        Cause {
            signs: &[
                "crc mismatch",
                "wal: ",
                "failed to read wal",
                "failed to get all reachable pages",
                "invalid database",
                "checksum error",
                "failed to recover v3 backend from snapshot",
                "was the raft log corrupted",
                "found data inconsistency",
            ],
            remedy: DAMAGED,
        },
        Cause { signs: &["flag provided but", "failed to verify flags"], remedy: SETTING },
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
                concat!(
                    r#"{"level":"warn","msg":"server error","error":"the member has been permanently removed from the cluster"}"#,
                    "\n",
                    r#"{"level":"info","msg":"successfully notified init daemon"}"#,
                ),
                REMOVED,
            ),
            (
                "panic: freepages: failed to get all reachable pages (page 9: out of bounds: 3)\n\ngoroutine 1 [running]:",
                DAMAGED,
            ),
            (
                r#"{"level":"fatal","msg":"failed to read WAL, cannot be repaired","error":"walpb: crc mismatch"}"#,
                DAMAGED,
            ),
        ] {
            assert_eq!(diagnose_exit(&SIGNS, output).remedy, remedy, "{output}");
        }
    }

    #[test]
    fn missing_privilege_is_no_known_cause() {
        let unknown = diagnose_exit(&SIGNS, "").remedy;
        for output in [
            r#"{"level":"fatal","msg":"failed to apply","error":"etcdserver: permission denied"}"#,
            r#"{"level":"panic","msg":"failed to apply","error":"auth: permission denied"}"#,
        ] {
            assert_eq!(diagnose_exit(&SIGNS, output).remedy, unknown, "{output}");
        }
        let of_a_file = r#"{"level":"fatal","msg":"failed","error":"open /data/member/snap/db: permission denied"}"#;
        assert!(diagnose_exit(&SIGNS, of_a_file).remedy.contains("fsGroup"));
    }
}
