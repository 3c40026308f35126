//! The usual reasons why MySQL exits at every start.

use driver_core::health::crashes::{Cause, CrashSigns, DAMAGED, LOCKED, SETTING, VERSION};

const BINARY_LOG: &str = "A binary log or its index is missing or damaged. If the other members serve, use `pilot replace`. \
                          Otherwise create a new cluster with `restoreFrom`. Never delete those files by hand";

pub(crate) const SIGNS: CrashSigns = CrashSigns {
    errors: &["[ERROR]", "mysqld: ", "mysqld got signal"],
    noise: &[
        "[Warning]",
        "[Note]",
        "[System]",
        "] Aborting",
        "Plugin initialization aborted",
        "Failed to initialize DD Storage Engine",
        "Data Dictionary initialization failed",
    ],
    privileges: &["Access denied for user", "Access denied; you need", "command denied to user"],
    causes: &[
        Cause { signs: &["error number 28", "error 28"], remedy: "Its volume is full. Expand it" },
        Cause { signs: &["unable to lock"], remedy: LOCKED },
        Cause {
            signs: &["invalid mysql server downgrade", "invalid mysql server upgrade", "cannot boot server version"],
            remedy: VERSION,
        },
        Cause {
            signs: &["different lower_case_table_names"],
            remedy: "`lower_case_table_names` cannot change once there is data. Put the earlier value back",
        },
        Cause { signs: &["unknown variable", "unknown option", "error while setting value"], remedy: SETTING },
        Cause {
            signs: &["could not open log file", "can't init tc log", "binlog has bad magic number"],
            remedy: BINARY_LOG,
        },
        Cause {
            signs: &[
                "corrupt",
                "checksum mismatch",
                "is not a multiple of innodb_page_size",
                "cannot create redo log files",
                "missing redo log file",
                "failed to read header of the redo log",
                "is in the future",
                "header page consists of zero bytes",
            ],
            remedy: DAMAGED,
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
            (
                "1 [ERROR] [MY-013598] [InnoDB] Server was killed when InnoDB redo logging was disabled. Data files could be corrupt.",
                DAMAGED,
            ),
            (
                "0 [ERROR] [MY-000067] [Server] unknown variable 'size=1'.\n0 [ERROR] [MY-010119] [Server] Aborting",
                SETTING,
            ),
            (
                "1 [ERROR] [MY-012962] [InnoDB] The redo log file ./#ib_redo9 size 20 is not a multiple of innodb_page_size",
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
            "5 [ERROR] [MY-010584] [Repl] INSERT command denied to user 'a'@'%' for table 'corrupt_rows'",
            "5 [ERROR] [MY-010584] [Repl] Access denied for user 'a'@'%' to database 'corrupt_rows'",
        ] {
            assert_eq!(diagnose_exit(&SIGNS, output).remedy, unknown, "{output}");
        }
        let of_a_file = "mysqld: File './binlog.index' not found (OS errno 13 - Permission denied)";
        assert!(diagnose_exit(&SIGNS, of_a_file).remedy.contains("fsGroup"));
    }
}
