//! The usual reasons why PostgreSQL exits at every start.

use driver_core::health::crashes::{Cause, CrashSigns, DAMAGED, LOCKED, MEMORY, SETTING, VERSION};

const LIBRARY: &str = "The image lacks a library. Use one that has it, or remove it from `shared_preload_libraries`";
const DIRECTORY: &str = "If the volume was copied without its empty directories, create that one. Otherwise use `pilot replace` \
                         or, if no other member has the data, create a new cluster with `restoreFrom`";

pub(crate) const SIGNS: CrashSigns = CrashSigns {
    errors: &["FATAL:", "PANIC:"],
    noise: &[
        "the database system is",
        "terminating ",
        "authentication failed",
        "pg_hba.conf rejects",
        "no pg_hba.conf entry",
        "FATAL:  permission denied",
        "too many clients",
        "connection to client lost",
        "could not connect to the primary",
        "could not receive data from WAL stream",
        // The supervisor's summary of the server's exit.
        "the server exited (",
    ],
    // SQLSTATE 42501 does not tell, because a file's error has it too. That one has the system's `Permission denied`.
    privileges: &["permission denied for ", "permission denied to ", "permission denied: \"", "must be owner of "],
    causes: &[
        Cause { signs: &["could not map anonymous shared memory", "could not resize shared memory"], remedy: MEMORY },
        Cause {
            signs: &["could not access file", "could not load library", "resource manager with id"],
            remedy: LIBRARY,
        },
        Cause { signs: &["are incompatible with server"], remedy: VERSION },
        Cause {
            signs: &["has wrong ownership", "has invalid permissions"],
            remedy: "Run the pod as the user that owns the data, and set `fsGroupChangePolicy: OnRootMismatch`",
        },
        Cause { signs: &["pre-existing shared memory block"], remedy: LOCKED },
        Cause { signs: &["could not open directory"], remedy: DIRECTORY },
        Cause {
            signs: &[
                "could not locate a valid checkpoint record",
                "could not locate required checkpoint record",
                "incorrect checksum in control file",
                "has wrong magic",
                "checksum mismatch for replication slot",
                "invalid page in block",
                "references to invalid pages",
                "could not access status of transaction",
                "global/pg_control\": read ",
                // The supervisor's own findings.
                " is damaged: ",
            ],
            remedy: DAMAGED,
        },
        Cause {
            signs: &["contains errors", "invalid value for parameter", "unrecognized configuration parameter"],
            remedy: SETTING,
        },
    ],
};

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::diagnose_exit;

    #[test]
    fn servers_errors_get_their_remedies() {
        for (output, remedy) in [
            ("[7] PANIC:  could not read file \"global/pg_control\": read 0 of 296", DAMAGED),
            ("pilot: the control file in /data is damaged: run `pilot replace`", DAMAGED),
            (
                "[7] PANIC:  could not locate a valid checkpoint record\n[9] FATAL:  the database system is starting up",
                DAMAGED,
            ),
            ("[7] FATAL:  could not access file \"timescaledb\": No such file or directory", LIBRARY),
        ] {
            assert_eq!(diagnose_exit(&SIGNS, output).remedy, remedy, "{output}");
        }
    }

    #[test]
    fn missing_privilege_is_no_known_cause() {
        let unknown = diagnose_exit(&SIGNS, "").remedy;
        for output in [
            "[9] FATAL:  permission denied for database \"shop\"\n[9] DETAIL:  User does not have CONNECT privilege.",
            "[9] FATAL:  42501: permission denied for database \"shop\"",
            "[9] FATAL:  permission denied to start WAL sender",
            "pilot: the start failed: permission denied for table orders (SQLSTATE 42501)",
            "pilot: the start failed: permission denied for schema public (SQLSTATE 42501)",
            "pilot: the start failed: permission denied for function pg_promote (SQLSTATE 42501)",
            "pilot: the start failed: permission denied to set parameter \"work_mem\" (SQLSTATE 42501)",
            "pilot: the start failed: permission denied: \"pg_class\" is a system catalog (SQLSTATE 42501)",
        ] {
            assert_eq!(diagnose_exit(&SIGNS, output).remedy, unknown, "{output}");
        }
        let of_a_file = "[7] FATAL:  42501: could not open file \"global/pg_filenode.map\": Permission denied";
        assert!(diagnose_exit(&SIGNS, of_a_file).remedy.contains("fsGroup"));
    }

    #[test]
    fn refused_client_does_not_hide_the_servers_error() {
        let output = "[7] PANIC:  something new\n[9] FATAL:  permission denied for database \"shop\"";
        assert_eq!(diagnose_exit(&SIGNS, output).error.as_deref(), Some("PANIC: something new"));
    }
}
